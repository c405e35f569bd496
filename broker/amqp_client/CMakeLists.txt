# An AMQP client on a blocking socket, for `leveret bench`; URLs and TLS for broker/transfer too.
leveret_library(leveret_amqp_client
    SOURCES amqp_url.cc client_connection.cc client_tls.cc server_greeting.cc uri_secrets.cc
    LIBRARIES leveret_protocol OpenSSL::SSL)
