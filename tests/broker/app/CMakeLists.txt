if(NOT TARGET leveret_app)
    return()
endif()

leveret_test(leveret_app_test
    SOURCES
        broker_test.cc
        ../service/service_test.cc
        test_broker_test.cc
    LIBRARIES leveret_built_in_features leveret_net leveret_bench leveret_discovery
    LABELS concurrent)
target_compile_definitions(leveret_app_test PRIVATE
    KIT_SCENARIOS="${PROJECT_SOURCE_DIR}/tests/kit/scenarios.json")

add_subdirectory(library)

# A process has one list of features, so the test that extends it is a program of its own.
leveret_test(feature_test
    SOURCES feature_test.cc
    LIBRARIES leveret_app leveret_net leveret_config)

# A program of its own: it replaces operator new.
leveret_test(leveret_allocation_test
    SOURCES allocation_test.cc
    LIBRARIES leveret_app leveret_bench
    LABELS unsanitized)

leveret_test(process_test
    SOURCES
        process/hidden_arguments_test.cc
        process/log_file_test.cc
        process/rabbitmq_server_test.cc
        process/spdlog_sink_test.cc
        ${PROJECT_SOURCE_DIR}/broker/app/process/hidden_arguments.cc
        ${PROJECT_SOURCE_DIR}/broker/app/process/rabbitmq_server.cc
    LIBRARIES leveret_spdlog)

leveret_test(leveret_serve_test
    SOURCES process/serve_test.cc
    LIBRARIES leveret_app leveret_bench)
target_compile_definitions(leveret_serve_test PRIVATE LEVERET_BINARY="$<TARGET_FILE:leveret>")
add_dependencies(leveret_serve_test leveret)

# The example is built with this build's options, so that the sanitizers see it too.
add_executable(pipeline ${PROJECT_SOURCE_DIR}/examples/pipeline/pipeline.cc)
target_link_libraries(pipeline PRIVATE leveret_app leveret_warnings)
target_compile_options(pipeline PRIVATE -O0)
set(pipeline
    TARGETS pipeline leveret
    ENVIRONMENT PIPELINE=$<TARGET_FILE:pipeline> LEVERET=$<TARGET_FILE:leveret>)
leveret_sanitizer_labels(sanitizers pipeline)
leveret_python_test(embedding.pipeline pipeline_test.Kills
    LABELS embedding integration concurrent whole ${sanitizers} ${pipeline})
leveret_python_test(embedding.inspect pipeline_test.Inspect LABELS embedding integration ${pipeline})

# A project of its own that embeds the broker: through find_package, from this build tree and from an install prefix.
foreach(where build_tree install_prefix)
    set(package_dir ${PROJECT_BINARY_DIR})
    if(where STREQUAL install_prefix)
        set(package_dir ${CMAKE_CURRENT_BINARY_DIR}/prefix/${CMAKE_INSTALL_LIBDIR}/cmake/leveret)
    endif()
    leveret_command_test(embedding.from_${where}
        COMMAND ${CMAKE_CTEST_COMMAND}
            --build-and-test ${CMAKE_CURRENT_SOURCE_DIR}/embedding
                ${CMAKE_CURRENT_BINARY_DIR}/embedding_${where}
            --build-generator ${CMAKE_GENERATOR}
            --build-options -Dleveret_DIR=${package_dir} -DCMAKE_BUILD_TYPE=${CMAKE_BUILD_TYPE}
                "-DCMAKE_CXX_FLAGS=${CMAKE_CXX_FLAGS}"
            --test-command embedding_test
        LABELS embedding integration
        TARGETS ${leveret_products})
endforeach()
leveret_command_test(embedding.install
    COMMAND ${CMAKE_COMMAND} --install ${PROJECT_BINARY_DIR} --component development
        --prefix ${CMAKE_CURRENT_BINARY_DIR}/prefix
    LABELS embedding integration
    TARGETS ${leveret_products})
set_tests_properties(embedding.install PROPERTIES FIXTURES_SETUP prefix)
set_tests_properties(embedding.from_install_prefix PROPERTIES FIXTURES_REQUIRED prefix)

leveret_python_test(embedding.symbols symbols_test
    LABELS embedding integration
    TARGETS ${leveret_products}
    ENVIRONMENT LEVERET_BUILD=${PROJECT_BINARY_DIR})

leveret_python_test(embedding.smallest smallest_test LABELS embedding integration)

# The same from source; configured, not built.
leveret_command_test(embedding.from_source
    COMMAND ${CMAKE_COMMAND}
        -S ${CMAKE_CURRENT_SOURCE_DIR}/fetch_content -B ${CMAKE_CURRENT_BINARY_DIR}/fetch_content
        -G ${CMAKE_GENERATOR} -DLEVERET_SOURCE=${PROJECT_SOURCE_DIR}
        -DCMAKE_DISABLE_FIND_PACKAGE_CLI11=ON -DCMAKE_DISABLE_FIND_PACKAGE_spdlog=ON
        -DCMAKE_DISABLE_FIND_PACKAGE_Python3=ON --no-warn-unused-cli
    LABELS embedding integration)
