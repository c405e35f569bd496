leveret_library(leveret_auth
    SOURCES authenticator.cc grants.cc linear_regex.cc password_hash.cc password_rule.cc permissions.cc regex.cc
    LIBRARIES leveret_protocol OpenSSL::Crypto pcre2-8 re2)
