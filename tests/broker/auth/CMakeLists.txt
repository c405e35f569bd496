leveret_test(auth_test
    SOURCES
        authenticator_test.cc internal_backend_test.cc linear_regex_test.cc password_hash_test.cc
        password_rule_test.cc permissions_test.cc regex_test.cc
    LIBRARIES leveret_auth)
