# Moves messages between brokers: for shovels, federation and `leveret ctl drain`.
find_package(Boost 1.81 REQUIRED COMPONENTS json)
leveret_library(leveret_transfer
    SOURCES
        amqp/body_reservation.cc
        amqp/carried_message.cc
        amqp/transfer.cc
        amqp/transfer_memory.cc
    COLD_SOURCES
        federation/exchange_link.cc
        federation/federation.cc
        federation/hops.cc
        federation/queue_link.cc
        federation/upstream.cc
        link_kinds.cc
        links/bridge.cc
        links/intake.cc
        links/link_access.cc
        links/link_budget.cc
        links/link_progress.cc
        links/link_runner.cc
        links/link_status.cc
        links/link_supervisor.cc
        links/parameter_reader.cc
        links/parking.cc
        links/size_check.cc
        links/source_gate.cc
        shovel/exclusive_queue.cc
        shovel/own_queues.cc
        shovel/shovel.cc
        shovel/shovel_properties.cc
        shovel/shovel_settings.cc
        shovel/stream_filter.cc
        shovel/stream_source.cc
    LIBRARIES leveret_amqp_client leveret_net Boost::json)
if(NOT LEVERET_LINKS)
    set_target_properties(leveret_transfer_cold PROPERTIES
        SOURCES "absent_links.cc;links/link_access.cc")
endif()
