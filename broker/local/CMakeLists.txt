# The in-process client of the core.
leveret_library(leveret_local CORE_HEADERS
    SOURCES amqp_call.cc amqp_caller.cc core_session.cc
    LIBRARIES leveret_core)
