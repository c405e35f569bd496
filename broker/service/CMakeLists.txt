# What a node offers to its optional parts.
leveret_app_sources(service.cc)
if(TARGET leveret_websocket)
    leveret_app_sources(protocol_listeners.cc)
endif()
if(TARGET leveret_http_server)
    leveret_app_sources(http_service.cc)
endif()
