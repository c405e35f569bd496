find_package(Python3 REQUIRED COMPONENTS Interpreter)

set(AMQP_SPEC /usr/share/amqp/specs/0-9-1-rabbit/amqp0-9-1.stripped.extended.xml
    CACHE FILEPATH "AMQP 0-9-1 with RabbitMQ's extensions (Debian package amqp-specs)")
set(generated ${CMAKE_CURRENT_BINARY_DIR}/generated)
add_custom_command(
    OUTPUT ${generated}/protocol/amqp/method.h ${generated}/protocol/amqp/method.cc
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/amqp/spec/generate_methods.py
            ${generated}/protocol/amqp ${AMQP_SPEC} ${CMAKE_CURRENT_SOURCE_DIR}/amqp/spec/supplement.xml
    DEPENDS amqp/spec/generate_methods.py amqp/spec/supplement.xml ${AMQP_SPEC}
    COMMENT "Generating the AMQP methods")
# `./dev lint` needs the header and nothing compiled. The library does not depend on this target.
add_custom_target(leveret_generated_headers DEPENDS ${generated}/protocol/amqp/method.h)

leveret_library(leveret_protocol
    SOURCES
        amqp/amqp_error.cc
        amqp/command_assembler.cc
        amqp/fast_path.cc
        amqp/frame.cc
        amqp/frame_decoder.cc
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
        base/text_encoding.cc
        base/utf8.cc
        ${generated}/protocol/amqp/method.h
        ${generated}/protocol/amqp/method.cc
    LIBRARIES Boost::headers fmt::fmt)
target_include_directories(leveret_protocol PUBLIC $<BUILD_INTERFACE:${generated}>)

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
    LIBRARIES leveret_protocol)
if(LEVERET_HTTP_API OR LEVERET_METRICS OR LEVERET_SQS)
    target_sources(leveret_http_codec PRIVATE http/request_reader.cc http/response_writer.cc)
endif()
