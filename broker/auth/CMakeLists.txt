leveret_library(leveret_auth
    SOURCES authenticator.cc grants.cc internal_backend.cc linear_regex.cc password_hash.cc password_rule.cc permissions.cc regex.cc
    LIBRARIES leveret_protocol OpenSSL::Crypto ${PCRE2_LIBRARY} ${RE2_LIBRARY})
target_include_directories(leveret_auth SYSTEM PRIVATE ${PCRE2_INCLUDE_DIR} ${RE2_INCLUDE_DIR})
