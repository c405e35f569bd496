leveret_test(amqp_test
    SOURCES
        channel_consume_test.cc
        channel_publish_test.cc
        channel_test.cc
        confirm_tracker_test.cc
        connection_handshake_test.cc
        connection_split_test.cc
        connection_test.cc
        heartbeat_test.cc
        session_fixture.cc
    LIBRARIES leveret_amqp)
