leveret_test(leveret_net_test
    SOURCES
        event_loop_test.cc
        link_tls_test.cc
        listener_test.cc
        name_resolver_test.cc
        peer_inquiries_test.cc
        peer_streams_test.cc
        peer_transport_test.cc
        queue_links_test.cc
        shard_links_test.cc
        strangers_test.cc
        test_certificates.cc
    LIBRARIES leveret_net
    LABELS concurrent)
leveret_test(leveret_proxy_test
    SOURCES
        proxy_header_test.cc
    LIBRARIES leveret_proxy)
leveret_test(leveret_entrance_test
    SOURCES
        admission_control_test.cc
        handshake_thread_test.cc
        test_certificates.cc
        tls_context_test.cc
        tls_pair.cc
        tls_stream_test.cc
    LIBRARIES leveret_net
    LABELS concurrent)
