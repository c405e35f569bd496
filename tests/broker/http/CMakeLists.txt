leveret_test(leveret_http_test
    SOURCES client_socket_test.cc multipart_test.cc path_test.cc request_reader_test.cc
        response_writer_test.cc server_test.cc
    LIBRARIES leveret_http_server)
