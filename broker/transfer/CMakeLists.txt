# Moves messages between brokers: for shovels, federation and `leveret ctl drain`.
find_package(Boost 1.81 REQUIRED COMPONENTS json)
leveret_library(leveret_transfer
    SOURCES
        amqp/outbound_socket.cc
        amqp/endpoint.cc
        amqp/link_uri.cc
        amqp/transfer.cc
    COLD_SOURCES
        federation/exchange_link.cc
        federation/federation.cc
        federation/hops.cc
        federation/queue_link.cc
        federation/upstream.cc
        link_kinds.cc
        links/bridge.cc
        links/link_runner.cc
        links/link_status.cc
        links/link_supervisor.cc
        links/parameter_reader.cc
        shovel/shovel.cc
        shovel/shovel_properties.cc
        shovel/shovel_settings.cc
    LIBRARIES leveret_client leveret_net Boost::json)
