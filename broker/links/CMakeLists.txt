# Moves messages between brokers: for shovels, federation and `leveret ctl drain`.
leveret_library(leveret_links
    SOURCES
        transfer/body_reservation.cc
        transfer/carried_message.cc
        transfer/held_messages.cc
        transfer/transfer.cc
        transfer/transfer_consumer.cc
        transfer/transfer_memory.cc
        transfer/transfer_position.cc
        transfer/transfer_sender.cc
    COLD_SOURCES
        federation/exchange_link.cc
        federation/federation.cc
        federation/hops.cc
        federation/queue_link.cc
        federation/upstream.cc
        link_kinds.cc
        runtime/bridge.cc
        runtime/broker_identity.cc
        runtime/intake.cc
        runtime/link_access.cc
        runtime/link_progress.cc
        runtime/link_runner.cc
        runtime/link_status.cc
        runtime/link_supervisor.cc
        runtime/parameter_reader.cc
        runtime/parking.cc
        runtime/queue_removal.cc
        runtime/source_gate.cc
        shovel/own_queues.cc
        shovel/shovel.cc
        shovel/shovel_properties.cc
        shovel/shovel_settings.cc
        shovel/stream_source.cc
    LIBRARIES leveret_amqp_client leveret_net Boost::json)
if(NOT LEVERET_LINKS)
    set_target_properties(leveret_links_cold PROPERTIES
        SOURCES "absent_links.cc;runtime/link_access.cc")
endif()

add_subdirectory(drain)
