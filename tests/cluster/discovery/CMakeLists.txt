leveret_test(discovery_test
    SOURCES
        autocluster_test.cc
        aws_test.cc
        consul_client_test.cc
        dcos_login_test.cc
        http_client_test.cc
        mistakes_test.cc
        node_name_test.cc
        redaction_test.cc
        registration_test.cc
        settings_test.cc
    LIBRARIES leveret_discovery)
target_include_directories(discovery_test SYSTEM PRIVATE ${PUGIXML_INCLUDE_DIR})
target_link_libraries(discovery_test PRIVATE ${PUGIXML_LIBRARY})

# The mechanisms against real services and doubles, one ctest case each.
add_executable(discovery_probe discovery_probe.cc)
target_link_libraries(discovery_probe PRIVATE leveret_discovery leveret_warnings)

set(files test_aws.py test_classic_config.py test_consul.py test_dns.py test_etcd.py test_kubernetes.py
    test_marathon.py)
list(TRANSFORM files PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/ OUTPUT_VARIABLE paths)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${paths})
execute_process(
    COMMAND /usr/bin/python3 ${PROJECT_SOURCE_DIR}/tests/integration/list_cases.py ${paths}
    OUTPUT_VARIABLE cases OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
string(REPLACE "\n" ";" cases "${cases}")
foreach(case IN LISTS cases)
    add_test(NAME discovery.${case}
        COMMAND /usr/bin/python3 -W ignore -m unittest -v ${case}
        WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
    set_tests_properties(discovery.${case} PROPERTIES LABELS integration TIMEOUT 600
        ENVIRONMENT "DISCOVERY_PROBE=$<TARGET_FILE:discovery_probe>;PYTHONDONTWRITEBYTECODE=1")
endforeach()
