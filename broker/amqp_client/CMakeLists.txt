# The client's side of an AMQP connection.
leveret_library(leveret_amqp_client
    SOURCES
        amqp_url.cc
        client_connection.cc
        client_tls.cc
        endpoint.cc
        handshake.cc
        link_uri.cc
        outbound_socket.cc
        server_greeting.cc
        spill_file.cc
    LIBRARIES leveret_net OpenSSL::SSL)
