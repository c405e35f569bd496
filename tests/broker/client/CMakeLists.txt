leveret_test(client_test
    SOURCES amqp_url_test.cc frame_input_test.cc
    LIBRARIES leveret_client)
