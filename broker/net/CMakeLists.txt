# Sockets and threads.
leveret_library(leveret_proxy
    SOURCES
        accept/proxy_header.cc
        io/socket_address.cc
    LIBRARIES leveret_protocol)
leveret_library(leveret_net
    SOURCES
        accept/admission_control.cc
        amqp/connection_driver.cc
        amqp/core_thread.cc
        io/event_loop.cc
        accept/handshake_thread.cc
        amqp/lane.cc
        peer/link_driver.cc
        peer/link_stream.cc
        accept/listener.cc
        io/log_limit.cc
        io/name_resolver.cc
        peer/peer_inquiries.cc
        peer/peer_socket.cc
        peer/peer_streams.cc
        peer/peer_transport.cc
        peer/queue_links.cc
        peer/shard_links.cc
        io/socket_options.cc
        peer/unauthenticated_links.cc
        tls/tls_context.cc
        tls/tls_names.cc
        tls/tls_settings.cc
        tls/tls_stream.cc
    LIBRARIES leveret_proxy leveret_core leveret_session leveret_transport leveret_storage leveret_config OpenSSL::SSL Threads::Threads)
