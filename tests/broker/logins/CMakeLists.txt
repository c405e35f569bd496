if(TARGET leveret_logins)
    leveret_test(logins_test
        SOURCES key_store_test.cc ldap_query_test.cc service_backend_test.cc
        LIBRARIES leveret_logins)
endif()
