# STOMP without its socket: frames become commands for the core, and effects become frames.
leveret_library(leveret_stomp
    SOURCES
        destination.cc
        message_headers.cc
        queue_headers.cc
        receipts.cc
        session.cc
        session_consume.cc
        session_login.cc
        session_publish.cc
    LIBRARIES leveret_stomp_codec leveret_session OpenSSL::Crypto)
