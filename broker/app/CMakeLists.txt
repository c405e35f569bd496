# The whole broker as one library (leveret::leveret, for embedding), and the executable.
add_library(leveret_app STATIC
    control/admin_control.cc
    application.cc
    application_opening.cc
    application_stop.cc
    control/backup_control.cc
    broker.cc
    control/broker_control.cc
    cluster/catch_up_barrier.cc
    cluster/cluster_clock.cc
    cluster/cluster_listing.cc
    cluster/cluster_member.cc
    cluster/cluster_member_health.cc
    control/cluster_control.cc
    cluster/cluster_node.cc
    cluster/cluster_node_group.cc
    cluster/cluster_node_identity.cc
    cluster/cluster_node_operate.cc
    cluster/cluster_server.cc
    cluster/cluster_streams.cc
    node/client_ports.cc
    node/condition_timer.cc
    control/control_thread.cc
    control/control_verb.cc
    node/data_directory.cc
    embedding.cc
    testing/api_checks.cc
    testing/api_relay.cc
    testing/reserved_port.cc
    testing/test_broker.cc
    testing/test_dispatcher.cc
    testing/test_files.cc
    testing/test_nodes.cc
    testing/test_server.cc
    testing/test_settings.cc
    cluster/discovery_thread.cc
    node/startup_definitions.cc
    node/unreplicated_messages.cc
    cluster/member_replacement.cc
    cluster/peer_facts.cc
    cluster/repair_process.cc
    cluster/repair_rules.cc
    cluster/replica_guard.cc
    control/damage_control.cc
    node/queue_rescue.cc
    node/storage_watch.cc
    node/set_aside.cc
    control/diagnostic_control.cc
    control/link_control.cc
    control/list_control.cc
    node/node_memory.cc
    node/node_parts.cc
    node/node_reset.cc
    control/operate_control.cc
    control/parameter_control.cc
    control/message_control.cc
    control/quorum_control.cc
    control/replica_control.cc
    control/replica_requests.cc
    control/stream_control.cc
    node/durable_storage.cc
    node/resource_watch.cc
    cluster/shard_founding.cc
    cluster/shard_handover.cc
    cluster/skew_watch.cc
    cluster/failure_response.cc
    cluster/version_gate.cc
    cluster/stop_check.cc
    control/recovery_control.cc
    node/backup_staging.cc
    node/cluster_recovery.cc
    node/store_salvage.cc
    node/standalone.cc
    services/kit_service.cc
    services/link_service.cc
    services/login_service.cc
    services/management_server.cc
    services/mqtt_service.cc
    services/prometheus_server.cc
    services/service.cc
    services/service_list.cc
    services/sqs_server.cc)
leveret_optional(leveret_app HTTP_API "management_server")
leveret_optional(leveret_app METRICS "prometheus_server")
leveret_optional(leveret_app SQS "sqs_")
leveret_optional(leveret_app STOMP "stomp_")
leveret_optional(leveret_app MQTT "mqtt_")
leveret_optional(leveret_app LINKS "link_")
leveret_optional(leveret_app LOGINS "login_service")
leveret_optional(leveret_app KIT "^testing/|kit_service")
if(NOT LEVERET_LINKS)
    target_sources(leveret_app PRIVATE services/absent_link_service.cc)
endif()
if(TARGET leveret_websocket)
    target_sources(leveret_app PRIVATE services/protocol_listeners.cc)
endif()
if(TARGET leveret_http_server)
    target_sources(leveret_app PRIVATE services/http_service.cc)
endif()
foreach(library leveret_testkit leveret_sqs leveret_stomp leveret_mqtt leveret_websocket
        leveret_http_server leveret_logins)
    if(TARGET ${library})
        list(APPEND optional_libraries ${library})
    endif()
endforeach()
add_library(leveret::leveret ALIAS leveret_app)
target_include_directories(leveret_app PUBLIC
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/broker/include>
    $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_compile_features(leveret_app PUBLIC cxx_std_20)
# Private: whoever embeds the broker sees neither Boost nor RocksDB.
target_link_libraries(leveret_app PRIVATE
    ${optional_libraries} leveret_management leveret_metrics leveret_proxy leveret_net leveret_ctl leveret_config leveret_core
    leveret_session leveret_cluster_node leveret_transport leveret_discovery
    leveret_api leveret_transfer leveret_rocks_store leveret_warnings)
set_target_properties(leveret_app PROPERTIES EXPORT_NAME leveret OUTPUT_NAME leveret)
target_precompile_headers(leveret_app REUSE_FROM leveret_core_headers)
leveret_cold(leveret_app)

if(LEVERET_SHARED)
    # leveret/leveret.h: the broker for programs in other languages.
    add_library(leveret_c SHARED c_interface.cc wrapped_symbols.cc)
    leveret_optional(leveret_c KIT)
    target_link_libraries(leveret_c PRIVATE leveret_app leveret_config leveret_warnings)
    target_link_options(leveret_c PRIVATE
        LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/c_interface.map LINKER:--no-undefined
        LINKER:--wrap=stderr LINKER:--wrap=__progname)
    set_target_properties(leveret_c PROPERTIES
        OUTPUT_NAME leveret VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR}
        LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/c_interface.map)
    # Not there where the program alone was built.
    install(TARGETS leveret_c
        LIBRARY OPTIONAL COMPONENT library NAMELINK_COMPONENT development)
    file(RELATIVE_PATH pkg_config_to_prefix /prefix/${CMAKE_INSTALL_LIBDIR}/pkgconfig /prefix)
    configure_file(cmake/leveret.pc.in ${PROJECT_BINARY_DIR}/leveret.pc @ONLY)
    install(FILES ${PROJECT_BINARY_DIR}/leveret.pc
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT development)
endif()

if(NOT LEVERET_PROGRAM)
    return()
endif()

# The executable's log sink; spdlog stays out of the library (an embedded broker has its host's log).
find_package(spdlog REQUIRED)
leveret_library(leveret_spdlog COLD
    SOURCES process/log_file.cc process/spdlog_sink.cc
    LIBRARIES leveret_config spdlog::spdlog)

add_executable(leveret
    process/background.cc
    process/doctor.cc
    process/hidden_arguments.cc
    process/main.cc
    process/main_loop.cc
    process/pid_file.cc
    process/rabbitmq_server.cc
    process/serve.cc
    process/service_manager.cc
    process/test_command.cc)
leveret_optional(leveret KIT "test_command")
target_include_directories(leveret PRIVATE ${PROJECT_SOURCE_DIR})
target_compile_definitions(leveret PRIVATE LEVERET_VERSION="${PROJECT_VERSION}")
target_precompile_headers(leveret REUSE_FROM leveret_common_headers)
leveret_cold(leveret)
target_link_libraries(leveret PRIVATE
    leveret_app leveret_net leveret_ctl leveret_config leveret_spdlog leveret_load leveret_command_lines
    leveret_warnings)

# find_package(leveret CONFIG), from an install prefix and from this build tree.
include(CMakePackageConfigHelpers)
set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/leveret)
configure_package_config_file(
    cmake/leveret-config.cmake.in ${PROJECT_BINARY_DIR}/leveret-config.cmake
    INSTALL_DESTINATION ${package_dir})
write_basic_package_version_file(
    ${PROJECT_BINARY_DIR}/leveret-config-version.cmake COMPATIBILITY SameMinorVersion)
set(exported
    leveret_app ${optional_libraries} leveret_management leveret_local leveret_definitions leveret_metrics leveret_http
    leveret_proxy leveret_net leveret_ctl leveret_command_lines leveret_drain leveret_api leveret_transfer leveret_client leveret_config leveret_auth leveret_core leveret_core_types
    leveret_session leveret_cluster_node leveret_raft leveret_transport leveret_discovery leveret_rocks_store leveret_storage leveret_protocol
    leveret_warnings)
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
