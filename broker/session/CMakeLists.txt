# What the sessions of all protocols share.
leveret_library(leveret_session
    SOURCES
        amqp_call.cc
        amqp_caller.cc
        body_credit.cc
        core_client.cc
        core_session.cc
        output_buffer.cc
        sasl.cc
        session_options.cc
        socket_session.cc
        tag_map.cc
    LIBRARIES leveret_core)
