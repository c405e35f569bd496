# The lane's side of an AMQP connection: bytes in -> commands to the core, effects of the core -> bytes out.
leveret_library(leveret_session
    SOURCES
        body_budget.cc
        channel.cc
        channel_consume.cc
        channel_publish.cc
        channel_table.cc
        confirm_tracker.cc
        connection.cc
        connection_effects.cc
        connection_handshake.cc
        delivery_encoder.cc
        output_buffer.cc
        sasl.cc
        session_options.cc
        tag_map.cc
    LIBRARIES leveret_core_types)
