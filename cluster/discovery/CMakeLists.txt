# One file a mechanism. libcurl is loaded when it is first needed, so only its headers are used here.
leveret_library(leveret_discovery COLD
    SOURCES
        autocluster.cc
        aws.cc
        aws_hostname.cc
        aws_identity.cc
        aws_profile.cc
        aws_region.cc
        classic_config.cc
        consul.cc
        consul_client.cc
        curl_library.cc
        dcos_login.cc
        dns.cc
        dns_resolver.cc
        etcd.cc
        etcd_client.cc
        http_client.cc
        http_settings.cc
        kubernetes.cc
        marathon.cc
        node_name.cc
        ordinal.cc
        redaction.cc
        registration.cc
        registry.cc
        settings.cc
    LIBRARIES leveret_outbound Boost::json OpenSSL::Crypto ${CMAKE_DL_LIBS})
leveret_optional(leveret_discovery DISCOVERY
    "^(aws|consul|curl|dcos|dns|etcd|http_client|kubernetes|marathon)")
if(NOT LEVERET_DISCOVERY)
    return()
endif()

target_include_directories(
    leveret_discovery SYSTEM PRIVATE
    ${CURL_INCLUDE_DIR} ${CARES_INCLUDE_DIR} ${PUGIXML_INCLUDE_DIR})
target_link_libraries(leveret_discovery PRIVATE ${CARES_LIBRARY} ${PUGIXML_LIBRARY})
# c-ares 1.18 lacks the functions that later versions recommend.
target_compile_definitions(leveret_discovery PRIVATE CARES_NO_DEPRECATED)
