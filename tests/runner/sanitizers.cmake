# What CI runs again under the sanitizers, with the presets asan-fast and tsan-fast. `./dev asan` and
# `./dev tsan` instrument all code and run all programs.

# ASan also runs all fuzz targets.
set(leveret_asan_programs
    protocol_test http_codec_test storage_test journal_test cluster_transport_test
    core_behaviour_test core_cluster_test amqp_test mqtt_test leveret_sqs_test leveret_net_test
    leveret_client_test pipeline)
set(leveret_tsan_programs journal_test leveret_net_test)

# These patterns name the targets that CI instruments. For ASan, they are the parsers, the path of a
# message, and the programs that instantiate those from headers.
set(leveret_asan_targets
    ".*_fuzz" pipeline leveret_client_test
    "leveret_(protocol|.*_codec|storage|rocks_store|raft|transport|cluster_node|outbound)"
    "leveret_(core|mqtt|sqs|links)(_cold|_message_path|_types)?"
    "leveret_(net|proxy|session|amqp|stomp|websocket|http|http_server|client|amqp_client)"
    "leveret_(auth|logins|config)")
# TSan needs all code with which their threads synchronise.
set(leveret_tsan_targets
    ${leveret_tsan_programs}
    "leveret_(protocol|storage|storage_testing|transport|outbound|core_types|net|session|amqp)")

foreach(sanitizer asan tsan)
    add_custom_target(${sanitizer}_tests)
    add_dependencies(${sanitizer}_tests ${leveret_${sanitizer}_programs})
endforeach()
# The test of the pipeline reads its queues with `leveret inspect`.
add_dependencies(asan_tests fuzz_targets leveret)

# leveret_sanitizer_labels(OUT PROGRAM): sets OUT to the sanitizers whose lists have the program.
function(leveret_sanitizer_labels out program)
    set(found "")
    foreach(sanitizer asan tsan)
        if(program IN_LIST leveret_${sanitizer}_programs)
            list(APPEND found ${sanitizer})
        endif()
    endforeach()
    set(${out} ${found} PARENT_SCOPE)
endfunction()

# leveret_borrow_objects(SANITIZER FOLDER): the other targets in and below the folder take their
# objects from the release build, which must be up to date. That halves the time of the build, and
# the sanitizer still sees their allocations and their calls of the C library.
function(leveret_borrow_objects sanitizer folder)
    list(JOIN leveret_${sanitizer}_targets "|" instrumented)
    get_directory_property(targets DIRECTORY ${folder} BUILDSYSTEM_TARGETS)
    list(FILTER targets EXCLUDE REGEX "^(${instrumented}|.*_headers)$")
    set_property(TARGET ${targets} PROPERTY PRECOMPILE_HEADERS_REUSE_FROM)
    set_property(TARGET ${targets} PROPERTY CXX_COMPILER_LAUNCHER
        ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/borrow_object ${PROJECT_BINARY_DIR}/../release)
    get_directory_property(folders DIRECTORY ${folder} SUBDIRECTORIES)
    foreach(below IN LISTS folders)
        leveret_borrow_objects(${sanitizer} ${below})
    endforeach()
endfunction()
