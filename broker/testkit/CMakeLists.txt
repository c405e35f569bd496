leveret_library(leveret_testkit COLD CORE_HEADERS
    SOURCES
        client.cc
        event.cc
        fault_injector.cc
        fault_injector_triggers.cc
        fault_rules.cc
        kit.cc
        node_probe.cc
        nodes.cc
        record.cc
        recorder.cc
        recorder_commands.cc
        recorder_effects.cc
        request.cc
        settle.cc
    LIBRARIES leveret_management leveret_sqs leveret_net leveret_session)
