leveret_test(session_test
    SOURCES
        body_budget_test.cc
        channel_consume_test.cc
        channel_publish_test.cc
        channel_test.cc
        confirm_tracker_test.cc
        connection_handshake_test.cc
        connection_split_test.cc
        connection_test.cc
        heartbeat_test.cc
        output_buffer_test.cc
        sasl_test.cc
        session_fixture.cc
        tag_map_test.cc
    LIBRARIES leveret_session)
