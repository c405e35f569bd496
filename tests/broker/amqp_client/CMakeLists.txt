leveret_test(amqp_client_test
    SOURCES amqp_url_test.cc frame_input_test.cc
    LIBRARIES leveret_amqp_client)
