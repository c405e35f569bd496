leveret_library(leveret_protocol
    SOURCES
        amqp/amqp_error.cc
        amqp/command_assembler.cc
        amqp/fast_path.cc
        amqp/frame.cc
        amqp/frame_decoder.cc
        amqp/method.cc
        amqp/method_frame.cc
        amqp/octet_text.cc
        amqp/properties.cc
        amqp/table.cc
        base/base.cc
        base/base64.cc
        base/log_text.cc
        base/random.cc
        base/system_clock.cc
        base/text.cc
        base/utf8.cc
    LIBRARIES Boost::headers fmt::fmt)

if(LEVERET_MQTT)
    leveret_library(leveret_mqtt_codec
        SOURCES
            mqtt/client_packets.cc
            mqtt/packet.cc
            mqtt/properties.cc
            mqtt/server_packets.cc
            mqtt/topic.cc
        LIBRARIES leveret_protocol)
endif()

if(LEVERET_STOMP)
    leveret_library(leveret_stomp_codec
        SOURCES
            stomp/frame.cc
            stomp/frame_decoder.cc
        LIBRARIES leveret_protocol)
endif()

if(LEVERET_STOMP OR LEVERET_MQTT)
    leveret_library(leveret_websocket_codec
        SOURCES
            websocket/frames.cc
            websocket/upgrade.cc
        LIBRARIES leveret_protocol OpenSSL::Crypto)
endif()

leveret_library(leveret_http_codec
    SOURCES
        http/message.cc
        http/multipart.cc
        http/path.cc
        http/request_reader.cc
        http/response_reader.cc
        http/response_writer.cc
    LIBRARIES leveret_protocol)
