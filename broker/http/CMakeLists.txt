# What HTTP is without sockets, and the server.
leveret_library(leveret_http
    SOURCES memory_budget.cc message.cc multipart.cc parted_answer.cc path.cc
    LIBRARIES leveret_protocol)

if(NOT (LEVERET_HTTP_API OR LEVERET_METRICS OR LEVERET_SQS))
    return()
endif()
leveret_library(leveret_http_server COLD
    SOURCES connection.cc connections.cc request_reader.cc response_writer.cc server.cc
    LIBRARIES leveret_http leveret_net)
