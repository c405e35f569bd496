# leveret::Client, inside the broker's process and over the network.
leveret_library(leveret_client
    SOURCES
        ack_order.cc
        channel.cc
        client.cc
        client_state.cc
        consumer_state.cc
        delivery.cc
        engine.cc
        formatting.cc
        host_process.cc
        local_host.cc
        local_session.cc
        network_host.cc
        operation.cc
        publisher.cc
        requester.cc
        requests.cc
        source.cc
        stream_cursor.cc
        subscription.cc
        topology.cc
        values.cc
        worker.cc
    LIBRARIES leveret_amqp_client leveret_net)
target_include_directories(leveret_client PUBLIC
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/broker/include>)
