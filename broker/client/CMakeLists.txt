# An AMQP client on a blocking socket, for `leveret bench` and `leveret ctl drain`.
leveret_library(leveret_client
    SOURCES amqp_url.cc client_connection.cc client_tls.cc server_greeting.cc uri_secrets.cc
    LIBRARIES leveret_protocol OpenSSL::SSL)
