if(TARGET leveret_mqtt)
    leveret_test(mqtt_test
        SOURCES client_registry_test.cc flights_test.cc subscriptions_test.cc
        LIBRARIES leveret_mqtt)
endif()
