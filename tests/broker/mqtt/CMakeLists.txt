if(TARGET leveret_mqtt)
    leveret_test(mqtt_test
        SOURCES
            client_registry_test.cc
            cluster_simulation_test.cc
            deletion_test.cc
            flights_test.cc
            packet_identities_test.cc
            sim_devices.cc
            sim_mqtt_node.cc
            subscriptions_test.cc
        LIBRARIES leveret_mqtt leveret_sim_broker
        SEEDED MqttSimulation.AccountsForMessagesWillsAndRetainedValues)
endif()
