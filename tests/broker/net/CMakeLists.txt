leveret_test(leveret_net_test
    SOURCES
        accept/admission_control_test.cc
        accept/handshake_thread_test.cc
        accept/listener_test.cc
        lanes/lane_test.cc
        io/event_loop_test.cc
        io/dial_test.cc
        io/name_resolver_test.cc
        io/socket_options_test.cc
        peer/link_tls_test.cc
        peer/peer_inquiries_test.cc
        peer/peer_streams_test.cc
        peer/peer_transport_test.cc
        peer/queue_links_test.cc
        peer/shard_links_test.cc
        peer/unauthenticated_links_test.cc
        tls/test_certificates.cc
        tls/tls_context_test.cc
        tls/tls_pair.cc
        tls/tls_stream_test.cc
    LIBRARIES leveret_net leveret_amqp
    LABELS concurrent)
leveret_test(leveret_proxy_test SOURCES accept/proxy_header_test.cc LIBRARIES leveret_proxy)
