leveret_test(node_test
    SOURCES node_reset_test.cc resource_watch_test.cc
    LIBRARIES leveret_node
    LABELS concurrent)
