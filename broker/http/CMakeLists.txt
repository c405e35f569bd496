# What handlers need of HTTP, and the server.
leveret_library(leveret_http
    SOURCES client_socket.cc memory_budget.cc parted_answer.cc
    LIBRARIES leveret_http_codec)

leveret_library(leveret_http_server
    SOURCES connection.cc connections.cc server.cc
    LIBRARIES leveret_http leveret_net)
