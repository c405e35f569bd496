leveret_test(leveret_http_test
    SOURCES client_socket_test.cc server_test.cc
    LIBRARIES leveret_http_server)
