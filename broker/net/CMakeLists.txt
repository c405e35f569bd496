# Sockets and threads. Only io/event_loop.cc includes Asio.
leveret_library(leveret_proxy
    SOURCES
        accept/proxy_header.cc
        io/socket_address.cc
    LIBRARIES leveret_protocol)
leveret_library(leveret_net
    SOURCES
        accept/admission_control.cc
        accept/handshake_thread.cc
        accept/listener.cc
        lanes/connection_driver.cc
        lanes/core_thread.cc
        lanes/lane.cc
        io/dial.cc
        io/event_loop.cc
        io/log_limit.cc
        io/name_resolver.cc
        io/socket_options.cc
        peer/borrowed_links.cc
        peer/link_driver.cc
        peer/link_stream.cc
        peer/peer_inquiries.cc
        peer/peer_socket.cc
        peer/peer_streams.cc
        peer/peer_transport.cc
        peer/queue_links.cc
        peer/shard_links.cc
        peer/unauthenticated_links.cc
        tls/tls_context.cc
        tls/tls_names.cc
        tls/tls_settings.cc
        tls/tls_stream.cc
    LIBRARIES leveret_proxy leveret_core leveret_session leveret_transport leveret_storage leveret_config leveret_outbound OpenSSL::SSL Threads::Threads)
set_source_files_properties(io/event_loop.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
