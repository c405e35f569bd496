leveret_test(drain_test
    SOURCES moved_message_test.cc moved_record_test.cc
    LIBRARIES leveret_drain)
