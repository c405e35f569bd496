if(TARGET leveret_logins)
    leveret_test(logins_test
        SOURCES key_store_test.cc
        LIBRARIES leveret_logins)
endif()
