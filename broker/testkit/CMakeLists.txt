leveret_app_sources(feature.cc)
if(NOT LEVERET_KIT)
    return()
endif()
leveret_app_sources(service.cc)
leveret_library(leveret_testkit COLD CORE_HEADERS
    SOURCES
        client.cc
        event.cc
        event_filter.cc
        faults/fault_injector.cc
        faults/fault_rules.cc
        feature_gate.cc
        kit.cc
        node_probe.cc
        nodes.cc
        queue_browse.cc
        queue_queries.cc
        record.cc
        recorder.cc
        request.cc
        settle.cc
        faults/sqs_faults.cc
        words.cc
    LIBRARIES leveret_management leveret_sqs leveret_net leveret_session)
