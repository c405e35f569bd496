# Real clients against the real binary: one ctest case each, each with a broker of its own.
# A case with three lanes has "lanes" in its name: the behaviour must not depend on io_threads.
set(files test_scale.py test_kombu.py test_pika.py test_amqp_tools.py test_celery.py
    test_crash.py test_full_disk.py test_manual.py test_restore.py test_ctl.py test_ctl_admin.py test_ctl_node.py test_discovered_formation.py
    test_discovery_docs.py test_tls.py test_tls_offers.py
    test_access.py test_deployment.py test_image.py test_formation.py test_unwell_discovery.py test_cluster_health.py test_cluster_limits.py test_cluster_listings.py test_marked_cluster.py test_operate.py test_remote_queues.py
    test_overrun.py test_prometheus.py test_management.py test_released.py test_drain.py test_shared_topology.py
    test_link_tls.py test_sqs.py test_sqs_sdks.py
    test_process_limits.py test_http_limits.py test_queue_messages.py
    test_definitions.py test_start_messages.py
    test_doctor.py test_stop.py test_backup.py
    test_management_fields.py test_management_rights.py test_management_server.py
    test_management_tools.py test_doors.py test_web_page.py
    test_queue_tools.py test_replicate_policy.py test_replicated_queues.py)
set(with_lanes test_scale test_kombu test_pika test_tls)
# With lanes, the links of queues run on the cluster's thread.
set(cluster_cases_with_lanes "test_a_killed_node_costs_no_message_nor_the_queue$")
list(TRANSFORM files PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/ OUTPUT_VARIABLE paths)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${paths})
execute_process(
    COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/list_cases.py ${paths}
    OUTPUT_VARIABLE cases OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
string(REPLACE "\n" ";" cases "${cases}")

set(environment LEVERET=$<TARGET_FILE:leveret> PYTHONDONTWRITEBYTECODE=1)
function(integration_case name case)
    add_test(NAME ${name} COMMAND /usr/bin/python3 -W ignore -m unittest -v ${case}
        WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
    # The file's own watchdog comes first and prints every thread's stack.
    set_tests_properties(${name} PROPERTIES LABELS integration TIMEOUT 600
        ENVIRONMENT "${environment};${ARGN}")
endfunction()

# One short round; ./dev soak cluster plays many.
add_test(NAME integration.cluster_chaos
    COMMAND /usr/bin/python3 -W ignore cluster_chaos.py --minutes 0 --misfortunes 5 --seed 6
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(integration.cluster_chaos PROPERTIES LABELS integration TIMEOUT 600
    ENVIRONMENT "${environment}")

foreach(case IN LISTS cases)
    integration_case(integration.${case} ${case})
    string(REGEX MATCH "^[^.]+" file ${case})
    if(file IN_LIST with_lanes OR case MATCHES "${cluster_cases_with_lanes}")
        integration_case(integration.lanes.${case} ${case} LEVERET_SET=io_threads=3)
    endif()
endforeach()
