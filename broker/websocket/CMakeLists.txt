# WebSocket around any ProtocolSession. STOMP and MQTT use it.
leveret_library(leveret_websocket
    SOURCES websocket_session.cc
    LIBRARIES leveret_session leveret_websocket_codec)
