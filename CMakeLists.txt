cmake_minimum_required(VERSION 3.25)
project(leveret VERSION 0.3.0 LANGUAGES C CXX)

set(CMAKE_C_STANDARD 11)
set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)

# A project that takes Leveret in by FetchContent or add_subdirectory gets leveret::leveret and nothing else.
option(LEVERET_PROGRAM "Build the executable, and what an installation needs" ${PROJECT_IS_TOP_LEVEL})
option(LEVERET_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL})
option(LEVERET_BENCH "Build the benchmarks" OFF)
option(LEVERET_FUZZ "Build the fuzz targets with libFuzzer (clang)" OFF)
option(LEVERET_SHARED "Build the shared library with the C interface" OFF)
option(LEVERET_GROUPS "Compile sources in groups: everything sooner, one changed file later" ON)

if(PROJECT_IS_TOP_LEVEL)
    set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
    set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
endif()
# Names in unnamed namespaces have to differ within a group.
set(CMAKE_UNITY_BUILD ${LEVERET_GROUPS})
set(CMAKE_UNITY_BUILD_BATCH_SIZE 12)

if(LEVERET_SHARED)
    # For libraries and programs alike: they share a precompiled header. Calls within a file stay direct.
    add_compile_options(-fPIC -fno-semantic-interposition)
endif()

# g++ looks through its memory for garbage each time that has doubled. To start later takes 6 % less time and 130 MB more.
add_compile_options($<$<COMPILE_LANG_AND_ID:CXX,GNU>:--param=ggc-min-heapsize=524288>)

include(GNUInstallDirs)
find_package(Boost 1.81 REQUIRED)
find_package(fmt REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(Threads REQUIRED)

add_library(leveret_warnings INTERFACE)
# g++ 12 warns of impossible overlaps wherever strings are added (its bug 105651), and takes a group's sources for headers.
target_compile_options(leveret_warnings INTERFACE
    -Wall -Wextra -Wpedantic -Wno-missing-field-initializers
    $<$<CXX_COMPILER_ID:GNU>:-Wno-restrict>
    $<$<AND:$<COMPILE_LANG_AND_ID:CXX,GNU>,$<BOOL:${LEVERET_GROUPS}>>:-Wno-subobject-linkage>)

# Headers that nearly every file reads, parsed once. Files include what they need all the same: a build with
# CMAKE_DISABLE_PRECOMPILE_HEADERS has to work.
add_library(leveret_common_headers STATIC ${CMAKE_CURRENT_BINARY_DIR}/common_headers.cc)
file(CONFIGURE OUTPUT common_headers.cc CONTENT "")
target_link_libraries(leveret_common_headers PRIVATE fmt::fmt Boost::headers leveret_warnings)
set(common_headers
    <algorithm> <array> <atomic> <charconv> <chrono> <cstdint> <cstring> <deque> <filesystem> <functional> <limits>
    <map> <memory> <mutex> <optional> <set> <span> <string> <string_view> <thread> <unordered_map> <utility>
    <variant> <vector> <fmt/format.h> <boost/system/result.hpp>)
target_precompile_headers(leveret_common_headers PRIVATE ${common_headers})

# leveret_optimise_less(TARGET): it compiles in a half to two thirds of the time. What tests link stays as it is released.
function(leveret_optimise_less target)
    target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O1>)
endfunction()

# leveret_unoptimised_if_sanitized(TARGET): marks code that runs only briefly. Optimising it with a
# sanitizer's instrumentation would take longer than it saves. The folders that the simulations
# use stay optimised.
function(leveret_unoptimised_if_sanitized target)
    if(CMAKE_CURRENT_SOURCE_DIR MATCHES "/(core|node|raft|storage)$")
        return()
    endif()
    if(CMAKE_CXX_COMPILER_ID STREQUAL GNU AND CMAKE_CXX_FLAGS MATCHES "-fsanitize=")
        target_compile_options(${target} PRIVATE -O0)
        # g++ rejects a header that was precompiled with optimisation.
        set_target_properties(${target} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
    endif()
endfunction()

# leveret_cold(TARGET): no message passes through it. So it is compiled with less optimisation, and in few large groups of equal size.
function(leveret_cold target)
    leveret_optimise_less(${target})
    leveret_unoptimised_if_sanitized(${target})
    get_target_property(sources ${target} SOURCES)
    list(LENGTH sources count)
    set(group_max 24)
    math(EXPR groups "(${count} + ${group_max} - 1) / ${group_max}")
    math(EXPR group_size "(${count} + ${groups} - 1) / ${groups}")
    set_target_properties(${target} PROPERTIES UNITY_BUILD_BATCH_SIZE ${group_size})
endfunction()

# leveret_library(NAME [COLD] SOURCES ... [COLD_SOURCES ...] LIBRARIES ...): a static library seen from the root of the tree.
# COLD, COLD_SOURCES: see leveret_cold().
# MESSAGE_PATH_SOURCES: they compile as one unit, so that [[gnu::flatten]] can inline across them.
# CORE_HEADERS: nearly all of its sources read the core's headers: see broker/core/CMakeLists.txt.
function(leveret_library name)
    cmake_parse_arguments(ARG "COLD;CORE_HEADERS" ""
        "SOURCES;COLD_SOURCES;MESSAGE_PATH_SOURCES;LIBRARIES" ${ARGN})
    add_library(${name} STATIC ${ARG_SOURCES})
    set(targets ${name})
    if(ARG_COLD)
        leveret_cold(${name})
    elseif(ARG_COLD_SOURCES)
        add_library(${name}_cold OBJECT ${ARG_COLD_SOURCES})
        leveret_cold(${name}_cold)
        target_sources(${name} PRIVATE $<TARGET_OBJECTS:${name}_cold>)
        list(APPEND targets ${name}_cold)
    endif()
    if(ARG_MESSAGE_PATH_SOURCES)
        add_library(${name}_message_path OBJECT ${ARG_MESSAGE_PATH_SOURCES})
        set_target_properties(${name}_message_path PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
        target_sources(${name} PRIVATE $<TARGET_OBJECTS:${name}_message_path>)
        list(APPEND targets ${name}_message_path)
    endif()
    foreach(target IN LISTS targets)
        target_include_directories(${target} PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}>)
        target_link_libraries(${target} PUBLIC ${ARG_LIBRARIES} PRIVATE leveret_warnings)
        if(ARG_CORE_HEADERS)
            target_precompile_headers(${target} REUSE_FROM leveret_core_headers)
        else()
            target_precompile_headers(${target} REUSE_FROM leveret_common_headers)
        endif()
    endforeach()
endfunction()

# Each folder includes itself and what stands above it here (tests/tidy checks it).
add_subdirectory(protocol)
add_subdirectory(storage)
add_subdirectory(cluster)
add_subdirectory(broker)
if(LEVERET_PROGRAM)
    add_subdirectory(packaging)
endif()
if(LEVERET_BENCH)
    add_subdirectory(bench)
endif()
if(LEVERET_TESTS)
    enable_testing()
    add_subdirectory(tests)
endif()
