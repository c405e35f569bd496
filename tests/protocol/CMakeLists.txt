leveret_test(protocol_test
    SOURCES
        amqp_error_test.cc
        base_test.cc
        base64_test.cc
        command_assembler_test.cc
        fast_path_test.cc
        field_codec_test.cc
        frame_decoder_test.cc
        frame_test.cc
        log_text_test.cc
        method_test.cc
        octet_text_test.cc
        properties_test.cc
        protocol_header_test.cc
        random_amqp.cc
        ring_test.cc
        short_view_test.cc
        table_test.cc
        text_encoding_test.cc
        text_test.cc
        utf8_test.cc
    LIBRARIES leveret_protocol)

leveret_test(http_codec_test
    SOURCES
        http/multipart_test.cc
        http/path_test.cc
        http/request_reader_test.cc
        http/response_writer_test.cc
    LIBRARIES leveret_http_codec
    LABELS http)
