# This folder builds the whole broker as a static library, as a shared one, and as the executable.
get_property(sources GLOBAL PROPERTY leveret_app_sources)
add_library(leveret_app STATIC
    ${sources}
    application.cc
    broker.cc
    broker_operations.cc
    embedding.cc
    library/older_runtime.cc
    routes/access_routes.cc
    routes/backup_routes.cc
    routes/cluster_routes.cc
    routes/damage_routes.cc
    routes/list_routes.cc
    routes/node_operations.cc
    routes/node_routes.cc
    routes/queue_routes.cc
    routes/quorum_routes.cc
    routes/recovery_routes.cc
    routes/replica_controller.cc
    routes/stream_routes.cc
    test_broker/api_checks.cc
    test_broker/api_relay.cc
    test_broker/reserved_port.cc
    test_broker/test_broker.cc
    test_broker/test_dispatcher.cc
    test_broker/test_files.cc
    test_broker/test_network.cc
    test_broker/test_nodes.cc
    test_broker/test_server.cc
    test_broker/test_settings.cc
    services/directory_origin.cc
    services/link_service.cc
    services/management_server.cc
    services/prometheus_server.cc
    services/features.cc
    process/tables.cc
    feature_list.cc)
leveret_optional(leveret_app HTTP_API)
leveret_optional(leveret_app METRICS "prometheus_server")
leveret_optional(leveret_app SQS)
leveret_optional(leveret_app STOMP)
leveret_optional(leveret_app MQTT)
leveret_optional(leveret_app LINKS "^services/link_")
leveret_optional(leveret_app LOGINS)
leveret_optional(leveret_app KIT "^test_broker/")
if(NOT LEVERET_LINKS)
    target_sources(leveret_app PRIVATE services/absent_link_service.cc)
endif()
# It links the library of each folder in ../CMakeLists.txt, so a new part needs no entry here.
foreach(part IN LISTS folders ITEMS http_server)
    if(TARGET leveret_${part} AND NOT part STREQUAL "bench")
        list(APPEND part_libraries leveret_${part})
    endif()
endforeach()
add_library(leveret::static ALIAS leveret_app)
target_include_directories(leveret_app PUBLIC
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/broker/include>
    $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_compile_features(leveret_app PUBLIC cxx_std_23)
target_compile_definitions(leveret_app PRIVATE LEVERET_VERSION="${PROJECT_VERSION}")
# Private: whoever embeds the broker sees neither Boost nor RocksDB.
target_link_libraries(leveret_app PRIVATE
    ${part_libraries} leveret_proxy leveret_cluster_node leveret_transport leveret_discovery
    leveret_rocks_store leveret_warnings)
set_target_properties(leveret_app PROPERTIES EXPORT_NAME static OUTPUT_NAME leveret)
target_precompile_headers(leveret_app REUSE_FROM leveret_core_headers)
leveret_cold(leveret_app)
# As an object of its own, it is linked into every program that needs one of its functions.
set_source_files_properties(library/older_runtime.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# The C interface. The tests link it directly, so that it also runs under the sanitizers.
add_library(leveret_c_interface OBJECT EXCLUDE_FROM_ALL
    library/c_client.cc library/c_interface.cc library/c_operations.cc library/c_values.cc)
leveret_optional(leveret_c_interface KIT)
leveret_optimise_less(leveret_c_interface)
target_link_libraries(leveret_c_interface PRIVATE leveret_app leveret_config leveret_warnings)

if(LEVERET_SHARED)
    # The library has its own hidden copy of Boost.JSON. The symbols of libboost_json carry no
    # version, so the loader would replace them with those of a host that has another Boost.
    # The same holds for Boost.URL, whose sources come with its headers only before version 1.83.
    file(CONFIGURE OUTPUT private_json.cc CONTENT [[
#include <boost/json/src.hpp>
#include <boost/version.hpp>
#if BOOST_VERSION < 108300
#include <boost/url/src.hpp>
#endif
]])
    # libleveret.so shows only the C and C++ interfaces.
    add_library(leveret_c SHARED
        library/wrapped_symbols.cc ${CMAKE_CURRENT_BINARY_DIR}/private_json.cc)
    add_library(leveret::leveret ALIAS leveret_c)
    target_include_directories(leveret_c INTERFACE
        $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/broker/include>
        $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
    target_compile_features(leveret_c INTERFACE cxx_std_23)
    target_compile_options(leveret_c PRIVATE $<$<CONFIG:Release>:-O2>)
    target_link_libraries(leveret_c PRIVATE leveret_c_interface leveret_app leveret_config)
    configure_file(library/exports.map.in exports.map @ONLY)
    # The library is never unloaded, because it registers handlers for fork() and exit().
    target_link_options(leveret_c PRIVATE
        LINKER:--version-script=${CMAKE_CURRENT_BINARY_DIR}/exports.map LINKER:--no-undefined
        LINKER:--as-needed LINKER:-z,nodelete LINKER:--wrap=stderr LINKER:--wrap=__progname)
    set_target_properties(leveret_c PROPERTIES
        OUTPUT_NAME leveret EXPORT_NAME leveret UNITY_BUILD OFF
        VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}
        LINK_DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/exports.map)
    # It is absent where only the program was built.
    install(TARGETS leveret_c LIBRARY OPTIONAL COMPONENT library NAMELINK_SKIP)
    # The component `development` is complete by itself, so it has the library too.
    install(TARGETS leveret_c EXPORT leveret-shared LIBRARY OPTIONAL COMPONENT development)
    file(RELATIVE_PATH pkg_config_to_prefix /prefix/${CMAKE_INSTALL_LIBDIR}/pkgconfig /prefix)
    configure_file(cmake/leveret.pc.in ${PROJECT_BINARY_DIR}/leveret.pc @ONLY)
    configure_file(cmake/leveret++.pc.in ${PROJECT_BINARY_DIR}/leveret++.pc @ONLY)
    install(FILES ${PROJECT_BINARY_DIR}/leveret.pc ${PROJECT_BINARY_DIR}/leveret++.pc
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT development)
else()
    add_library(leveret::leveret ALIAS leveret_app)
endif()

if(NOT LEVERET_PROGRAM)
    return()
endif()

# The executable's log sink; spdlog stays out of the library (an embedded broker has its host's log).
leveret_library(leveret_spdlog COLD
    SOURCES process/log_file.cc process/spdlog_sink.cc
    LIBRARIES leveret_config spdlog::spdlog)

add_executable(leveret
    process/background.cc
    process/access_findings.cc
    process/doctor.cc
    process/hidden_arguments.cc
    process/inspect.cc
    process/kit_request.cc
    process/kit_service.cc
    process/main.cc
    process/main_loop.cc
    process/pid_file.cc
    process/rabbitmq_server.cc
    process/scratch_store.cc
    process/serve.cc
    process/test_command.cc
    process/tls_faults.cc
    process/verify_backup.cc)
leveret_optional(leveret KIT "test_command|/kit_")
target_include_directories(leveret PRIVATE ${PROJECT_SOURCE_DIR})
target_compile_definitions(leveret PRIVATE LEVERET_VERSION="${PROJECT_VERSION}")
target_precompile_headers(leveret REUSE_FROM leveret_common_headers)
leveret_cold(leveret)
target_link_libraries(leveret PRIVATE
    leveret_app leveret_net leveret_ctl leveret_config leveret_spdlog leveret_bench leveret_command_lines
    leveret_warnings)

# find_package(leveret CONFIG), from an install prefix and from this build tree.
include(CMakePackageConfigHelpers)
include(cmake/linked_targets.cmake)
set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/leveret)
configure_package_config_file(
    cmake/leveret-config.cmake.in ${PROJECT_BINARY_DIR}/leveret-config.cmake
    INSTALL_DESTINATION ${package_dir})
write_basic_package_version_file(
    ${PROJECT_BINARY_DIR}/leveret-config-version.cmake COMPATIBILITY SameMinorVersion)
leveret_linked_targets(leveret_app exported)
install(TARGETS leveret RUNTIME COMPONENT runtime)
install(TARGETS ${exported} EXPORT leveret-targets ARCHIVE COMPONENT development)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/broker/include/ TYPE INCLUDE COMPONENT development)
install(EXPORT leveret-targets NAMESPACE leveret:: DESTINATION ${package_dir}
    COMPONENT development)
install(FILES
    ${PROJECT_BINARY_DIR}/leveret-config.cmake
    ${PROJECT_BINARY_DIR}/leveret-config-version.cmake
    DESTINATION ${package_dir} COMPONENT development)
export(EXPORT leveret-targets NAMESPACE leveret:: FILE ${PROJECT_BINARY_DIR}/leveret-targets.cmake)
if(LEVERET_SHARED)
    install(EXPORT leveret-shared NAMESPACE leveret:: DESTINATION ${package_dir}
        COMPONENT development)
    export(EXPORT leveret-shared NAMESPACE leveret:: FILE ${PROJECT_BINARY_DIR}/leveret-shared.cmake)
endif()
