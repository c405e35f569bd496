# AMQP without its socket: frames become commands for the core, and effects become frames.
leveret_library(leveret_amqp
    SOURCES
        channel.cc
        confirm_tracker.cc
        connection.cc
        delivery_encoder.cc
    LIBRARIES leveret_session)
