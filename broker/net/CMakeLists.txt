# Sockets and threads.
leveret_library(leveret_proxy
    SOURCES
        proxy_header.cc
        socket_address.cc
    LIBRARIES leveret_protocol)
leveret_library(leveret_net
    SOURCES
        admission_control.cc
        borrowed_links.cc
        connection_driver.cc
        core_thread.cc
        event_loop.cc
        handshake_thread.cc
        lane.cc
        link_driver.cc
        link_stream.cc
        listener.cc
        log_limit.cc
        name_resolver.cc
        peer_inquiries.cc
        peer_socket.cc
        peer_streams.cc
        peer_transport.cc
        queue_links.cc
        shard_links.cc
        socket_options.cc
        strangers.cc
        tls_context.cc
        tls_names.cc
        tls_settings.cc
        tls_stream.cc
    LIBRARIES leveret_proxy leveret_core leveret_session leveret_transport leveret_storage leveret_config OpenSSL::SSL Threads::Threads)
