# Moves messages from the queues of another broker into this one's, for `leveret ctl drain`.
leveret_library(leveret_drain
    SOURCES drain_connections.cc moved_message.cc moved_record.cc queue_move.cc
    LIBRARIES leveret_links)
