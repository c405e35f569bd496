# MQTT without its socket: packets become commands for the core, and effects become packets.
leveret_app_sources(feature.cc)
if(NOT LEVERET_MQTT)
    return()
endif()
leveret_app_sources(service.cc)
if(LEVERET_HTTP_API)
    leveret_app_sources(endpoints.cc)
endif()
leveret_library(leveret_mqtt
    SOURCES
        mapping/message_mapping.cc
        mapping/names.cc
        session/context.cc
        session/core_link.cc
        session/flights.cc
        session/inbox.cc
        session/outbox.cc
        session/packet_identities.cc
        session/retained_reads.cc
        session/session.cc
        session/session_queues.cc
        session/stored_session.cc
        session/stored_will.cc
        session/subscriptions.cc
        session/will.cc
    COLD_SOURCES
        node/client_registry.cc
        node/due_wills.cc
        node/exchange_watch.cc
        node/node_host.cc
        node/own_wills.cc
        node/service_parts.cc
        node/table_client.cc
        node/will_queues.cc
        node/will_rights.cc
    LIBRARIES leveret_mqtt_codec leveret_session Boost::json OpenSSL::Crypto)
