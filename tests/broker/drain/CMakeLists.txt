leveret_test(drain_test
    SOURCES message_intake_test.cc moved_record_test.cc
    LIBRARIES leveret_drain)
