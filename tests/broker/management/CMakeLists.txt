leveret_test(leveret_management_test
    SOURCES
        api/access_test.cc
        api/counted_json_test.cc
        json/definitions_test.cc
        api/gzip_test.cc
        json/json_file_test.cc
        views/leader_balance_test.cc
        views/members_test.cc
        json/message_json_test.cc
        api/node_facts_test.cc
        views/recent_log_test.cc
        api/row_order_test.cc
        api/shape_test.cc
        api/slice_queue_test.cc
        views/totals_test.cc
        api/turn_queue_test.cc
        api/web_page_test.cc
    LIBRARIES leveret_management)
target_compile_definitions(leveret_management_test PRIVATE
    DEFINITIONS_DIR="${CMAKE_CURRENT_SOURCE_DIR}/definitions")
