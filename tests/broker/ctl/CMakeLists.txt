if(TARGET leveret_ctl)
    leveret_test(ctl_test SOURCES control_socket_test.cc node_verbs_test.cc operate_verbs_test.cc quorum_verbs_test.cc run_ctl_test.cc target_node_test.cc tool_verbs_test.cc LIBRARIES leveret_ctl leveret_http_server leveret_built_in_features)
endif()
