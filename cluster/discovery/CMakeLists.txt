find_package(Boost 1.81 REQUIRED COMPONENTS json)

# One file a mechanism. libcurl is loaded when it is first needed, so only its headers are used here.
leveret_library(leveret_discovery COLD
    SOURCES
        autocluster.cc
        aws.cc
        aws_fault.cc
        aws_hostname.cc
        aws_identity.cc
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
    LIBRARIES leveret_protocol Boost::json OpenSSL::Crypto ${CMAKE_DL_LIBS})
leveret_optional(leveret_discovery DISCOVERY
    "^(aws|consul|curl|dcos|dns|etcd|http_client|kubernetes|marathon)")
if(NOT LEVERET_DISCOVERY)
    return()
endif()

find_package(CURL REQUIRED)
find_path(CARES_INCLUDE_DIR ares.h REQUIRED)
find_library(CARES_LIBRARY cares REQUIRED)
find_path(PUGIXML_INCLUDE_DIR pugixml.hpp REQUIRED)
find_library(PUGIXML_LIBRARY pugixml REQUIRED)
target_include_directories(
    leveret_discovery SYSTEM PRIVATE
    ${CURL_INCLUDE_DIRS} ${CARES_INCLUDE_DIR} ${PUGIXML_INCLUDE_DIR})
target_link_libraries(leveret_discovery PRIVATE ${CARES_LIBRARY} ${PUGIXML_LIBRARY})
