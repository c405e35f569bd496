# WebSocket around any ProtocolSession. STOMP and MQTT use it.
leveret_library(leveret_websocket
    SOURCES frames.cc websocket_session.cc
    COLD_SOURCES upgrade.cc
    LIBRARIES leveret_session OpenSSL::Crypto)
