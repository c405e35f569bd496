# STOMP without its socket: frames become commands for the core, and effects become frames.
leveret_library(leveret_stomp
    SOURCES
        destination.cc
        frame.cc
        frame_decoder.cc
        message_headers.cc
        queue_headers.cc
        receipts.cc
        session.cc
        session_consume.cc
        session_login.cc
        session_publish.cc
    LIBRARIES leveret_session OpenSSL::Crypto)
