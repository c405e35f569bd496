if(NOT TARGET leveret_testkit)
    return()
endif()

leveret_test(leveret_client_test
    SOURCES
        calls_test.cc
        client_test.cc
        embedding_test.cc
        outcomes_test.cc
        recovery_test.cc
        scenarios_test.cc
        site.cc
        ${PROJECT_SOURCE_DIR}/tests/broker/net/tls/test_certificates.cc
    LIBRARIES leveret_app leveret_client
    LABELS concurrent embedding)
