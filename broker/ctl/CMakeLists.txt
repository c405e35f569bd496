# The control socket's server, and `leveret ctl`, its client.
leveret_library(leveret_ctl COLD
    SOURCES
        admin_verbs.cc
        boxed_table.cc
        check.cc
        cluster_verbs.cc
        control_client.cc
        control_server.cc
        control_socket.cc
        ctl_output.cc
        definition_verbs.cc
        diagnostic_verbs.cc
        deprecated_verbs.cc
        drain_verb.cc
        encryption_verbs.cc
        eval_verb.cc
        link_verbs.cc
        list_verbs.cc
        message_verbs.cc
        node_status.cc
        node_verbs.cc
        operate_verbs.cc
        plugin_verbs.cc
        quorum_verbs.cc
        route_verb.cc
        script_verbs.cc
        stream_verbs.cc
        target_node.cc
        verb.cc
        verb_help.cc
        wait_verbs.cc
    LIBRARIES leveret_protocol leveret_config leveret_auth leveret_amqp_client leveret_drain leveret_net
        leveret_http_codec Boost::json)
if(LEVERET_PROGRAM)
    target_sources(leveret_ctl PRIVATE run_ctl.cc)
    target_link_libraries(leveret_ctl PUBLIC leveret_command_lines)
endif()
target_compile_definitions(leveret_ctl PRIVATE LEVERET_VERSION="${PROJECT_VERSION}")
