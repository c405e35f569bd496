# These functions register tests with ctest. Each test has labels: its areas, `unit` or
# `integration`, and `quick` if `./dev test` runs it.
#
# They also write test_index.json into the build folder. needs.py reads it to find out what a
# selection of tests needs, before anything is built.

add_custom_target(quick_tests)  # The tests labelled `quick` need these programs.

# The tests of packages and of embedding need everything that is installed.
set(leveret_products leveret)
if(LEVERET_SHARED)
    list(APPEND leveret_products leveret_c)
endif()

# `./dev` gives ctest this many slots per processor core. A unit test computes all the time and
# takes all slots of a core. Other tests mostly wait for processes and timeouts, and take one.
set(leveret_slots_per_core 2)

# Tests run briefly, so they are compiled without optimisation. They share one precompiled header,
# and those of the core another one that also has the simulated broker.
function(leveret_test_headers name)
    add_library(${name} STATIC ${PROJECT_BINARY_DIR}/common_headers.cc)
    target_link_libraries(${name} PRIVATE leveret_protocol GTest::gtest leveret_warnings)
    target_compile_options(${name} PRIVATE -O0)
    target_precompile_headers(${name} PRIVATE ${common_headers} <random> <gtest/gtest.h> ${ARGN})
endfunction()
leveret_test_headers(leveret_test_headers)
leveret_test_headers(leveret_core_test_headers <tests/broker/core/support/sim_broker.h>)

# leveret_unoptimised(TARGET): compiles a test program at -O0, with the header that suits it.
function(leveret_unoptimised target)
    get_target_property(libraries ${target} LINK_LIBRARIES)
    set(headers leveret_test_headers)
    if("leveret_core" IN_LIST libraries OR "leveret_sim_broker" IN_LIST libraries)
        set(headers leveret_core_test_headers)
    endif()
    target_compile_options(${target} PRIVATE -O0)
    target_precompile_headers(${target} REUSE_FROM ${headers})
endfunction()

# leveret_index_test(KEY VALUES...): appends an entry to the index. Each KEY of the list below
# becomes an array of strings.
function(leveret_index_test)
    set(keys NAMES SOURCES SEEDED LABELS TARGETS)
    cmake_parse_arguments(ARG "" "" "${keys}" ${ARGN})
    set(fields "")
    foreach(key IN LISTS keys)
        list(TRANSFORM ARG_${key} REPLACE "^(.+)$" "\"\\1\"")
        list(JOIN ARG_${key} ", " values)
        string(TOLOWER ${key} key)
        list(APPEND fields "\"${key}\": [${values}]")
    endforeach()
    list(JOIN fields ", " fields)
    set_property(GLOBAL APPEND PROPERTY leveret_test_index "{${fields}}")
endfunction()

function(leveret_write_test_index)
    get_property(entries GLOBAL PROPERTY leveret_test_index)
    list(JOIN entries ",\n" entries)
    file(WRITE ${PROJECT_BINARY_DIR}/test_index.json "[\n${entries}\n]\n")
endfunction()

# leveret_batch_of_cases(SANITIZERS SEEDED...): starting a program costs more than most of its cases.
# So the programs that ASan repeats, which have most of all cases, run theirs in one process, as
# `batch.PROGRAM`. This sets `has_batch`, and the filter `outside_batch`.
function(leveret_batch_of_cases sanitizers)
    set(has_batch 0)
    if("asan" IN_LIST sanitizers AND NOT LEVERET_CI_SANITIZER STREQUAL "tsan")
        set(has_batch 1)
    endif()
    set(outside_batch ${ARGN})
    # Of the eight modes of a cluster's cases, ASan runs one without lanes, one with them, and one
    # whose links are cut.
    if(LEVERET_CI_SANITIZER STREQUAL "asan")
        list(APPEND outside_batch Modes/*Seed2* Modes/*Seed3* Modes/*Seed4* Modes/*Seed6*)
    endif()
    list(JOIN outside_batch ":" outside_batch)
    return(PROPAGATE has_batch outside_batch)
endfunction()

# leveret_test(NAME SOURCES ... LIBRARIES ... [LABELS ...] [SEEDED ...]): builds a GoogleTest
# program and registers each of its cases as a quick unit test. The folders between `tests` and the
# program become labels. The label `concurrent` marks a program with several threads, and the
# label `unsanitized` leaves it out of every run with a sanitizer.
#
# SEEDED lists cases (`Suite.Case`) that take long for their seeds. Such a case plays a sample of
# them, and a second test `seeds.Suite.Case`, which is not quick, plays the others
# (tests/storage/seeds.h).
function(leveret_test name)
    cmake_parse_arguments(ARG "" "" "SOURCES;LIBRARIES;LABELS;SEEDED" ${ARGN})
    add_executable(${name} ${ARG_SOURCES})
    target_link_libraries(${name} PRIVATE ${ARG_LIBRARIES} GTest::gtest_main leveret_warnings)
    leveret_group(${name} 28)
    if(ARG_SEEDED AND NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize=")
        leveret_optimise_less(${name})
        target_precompile_headers(${name} REUSE_FROM leveret_common_headers)
    else()
        leveret_unoptimised(${name})
    endif()
    add_dependencies(quick_tests ${name})

    file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR}/tests ${CMAKE_CURRENT_SOURCE_DIR})
    string(REPLACE "/" ";" areas ${folder})
    leveret_sanitizer_labels(sanitizers ${name})
    set(labels ${areas} ${ARG_LABELS} ${sanitizers} unit)
    leveret_batch_of_cases("${sanitizers}" ${ARG_SEEDED})
    set(case_labels ${labels} quick)
    if(has_batch)
        list(APPEND case_labels batched)
    endif()
    gtest_discover_tests(${name} NO_PRETTY_VALUES DISCOVERY_TIMEOUT 600)
    # gtest_discover_tests() can set neither several labels nor a property of a single case.
    set(script ${CMAKE_CURRENT_BINARY_DIR}/${name}_properties.cmake)
    configure_file(${CMAKE_CURRENT_FUNCTION_LIST_DIR}/properties.cmake.in ${script} @ONLY)
    set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${script})

    set(sources "")
    foreach(source IN LISTS ARG_SOURCES)
        cmake_path(ABSOLUTE_PATH source)
        list(APPEND sources ${source})
    endforeach()
    leveret_index_test(SOURCES ${sources} SEEDED ${ARG_SEEDED} LABELS ${labels} TARGETS ${name})
endfunction()

# leveret_command_test(NAME COMMAND ... LABELS ... [TARGETS ...] [ENVIRONMENT ...]): registers a
# command that runs in the current source folder. TARGETS are what must be built for it.
function(leveret_command_test name)
    cmake_parse_arguments(ARG "" "" "COMMAND;LABELS;TARGETS;ENVIRONMENT" ${ARGN})
    add_test(NAME ${name} COMMAND ${ARG_COMMAND} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
    # The watchdog of the Python tests fires earlier, and prints the stack of every thread.
    set_tests_properties(${name} PROPERTIES LABELS "${ARG_LABELS}" TIMEOUT 600
        ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;${ARG_ENVIRONMENT}")
    if("quick" IN_LIST ARG_LABELS AND ARG_TARGETS)
        add_dependencies(quick_tests ${ARG_TARGETS})
    endif()
    leveret_index_test(NAMES ${name} LABELS ${ARG_LABELS} TARGETS ${ARG_TARGETS})
endfunction()

# leveret_python_test(NAME CASE ...): registers a module, class or method of unittest, or a list of
# them. The other arguments are those of leveret_command_test(). The test counts as skipped if it
# skips anything.
function(leveret_python_test name case)
    leveret_command_test(${name} COMMAND /usr/bin/python3 -W ignore -m unittest -v ${case} ${ARGN})
    set_tests_properties(${name} PROPERTIES SKIP_REGULAR_EXPRESSION "\nOK [(]skipped=[0-9]+[)]\n*$")
endfunction()

# leveret_list_python_cases(OUT FILE...): sets OUT to the `module.Class.method` of every case.
function(leveret_list_python_cases out)
    list(TRANSFORM ARGN PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/ OUTPUT_VARIABLE paths)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${paths})
    execute_process(
        COMMAND /usr/bin/python3 ${PROJECT_SOURCE_DIR}/tests/integration/helpers/list_cases.py ${paths}
        OUTPUT_VARIABLE cases OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
    string(REPLACE "\n" ";" cases "${cases}")
    set(${out} ${cases} PARENT_SCOPE)
endfunction()
