# STOMP without its socket: frames become commands for the core, and effects become frames.
leveret_app_sources(feature.cc)
if(NOT LEVERET_STOMP)
    return()
endif()
leveret_app_sources(service.cc)
leveret_library(leveret_stomp
    SOURCES
        context.cc
        destination.cc
        message_headers.cc
        queue_headers.cc
        session.cc
        subscriptions.cc
        transactions.cc
    LIBRARIES leveret_stomp_codec leveret_session OpenSSL::Crypto)
