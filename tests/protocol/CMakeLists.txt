leveret_test(protocol_test
    SOURCES
        amqp/amqp_error_test.cc
        amqp/command_assembler_test.cc
        amqp/fast_path_test.cc
        amqp/frame_decoder_test.cc
        amqp/frame_test.cc
        amqp/method_test.cc
        amqp/octet_text_test.cc
        amqp/properties_test.cc
        amqp/protocol_header_test.cc
        amqp/random_amqp.cc
        amqp/table_test.cc
        base/base64_test.cc
        base/base_test.cc
        base/field_codec_test.cc
        base/log_text_test.cc
        base/ring_test.cc
        base/short_view_test.cc
        base/text_encoding_test.cc
        base/text_test.cc
        base/utf8_test.cc
    LIBRARIES leveret_protocol)

leveret_test(http_codec_test
    SOURCES
        http/multipart_test.cc
        http/path_test.cc
        http/request_reader_test.cc
        http/response_writer_test.cc
    LIBRARIES leveret_http_codec
    LABELS http)

leveret_python_test(protocol.generated_methods generated_methods_test LABELS protocol quick)
