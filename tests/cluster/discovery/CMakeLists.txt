leveret_test(discovery_test
    SOURCES
        ../outbound/uri_secrets_test.cc
        ../outbound/url_test.cc
        autocluster_test.cc
        aws_test.cc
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
leveret_list_python_cases(cases ${files})
foreach(case IN LISTS cases)
    leveret_python_test(discovery.${case} ${case}
        LABELS cluster discovery integration
        TARGETS discovery_probe
        ENVIRONMENT DISCOVERY_PROBE=$<TARGET_FILE:discovery_probe>)
endforeach()
