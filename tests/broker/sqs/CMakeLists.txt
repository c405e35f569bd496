leveret_test(leveret_sqs_test
    SOURCES
        access_policy_test.cc
        access_test.cc
        dead_letter_test.cc
        digest_test.cc
        fifo_queue_test.cc
        late_handle_test.cc
        limits_test.cc
        move_tasks_test.cc
        queue_attributes_test.cc
        request_test.cc
        restart_test.cc
        standard_queue_test.cc
    LIBRARIES leveret_sqs)
