leveret_test(auth_test
    SOURCES password_hash_test.cc password_rule_test.cc regex_automaton_test.cc regex_test.cc
    LIBRARIES leveret_auth)
