# MQTT without its socket: packets become commands for the core, and effects become packets.
leveret_app_sources(feature.cc)
if(NOT LEVERET_MQTT)
    return()
endif()
leveret_app_sources(service.cc)
leveret_library(leveret_mqtt
    SOURCES
        client_registry.cc
        mapping/message_mapping.cc
        mapping/names.cc
        session/context.cc
        session/core_link.cc
        session/flights.cc
        session/inbox.cc
        session/outbox.cc
        session/retained_reads.cc
        session/session.cc
        session/session_connect.cc
        session/session_queues.cc
        session/session_queues_open.cc
        session/stored_session.cc
        session/subscriptions.cc
        session/will.cc
    LIBRARIES leveret_mqtt_codec leveret_session OpenSSL::Crypto)
