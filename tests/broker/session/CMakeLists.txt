leveret_test(session_test
    SOURCES
        amqp_caller_test.cc
        body_credit_test.cc
        output_buffer_test.cc
        sasl_test.cc
        tag_map_test.cc
    LIBRARIES leveret_session)
