cmake_minimum_required(VERSION 4.4)
project(leveret VERSION 0.7.0 LANGUAGES C CXX)

set(CMAKE_C_STANDARD 23)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
# Leveret has no modules, and CMake cannot group the sources that it scans for them.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

# A project that takes Leveret in by FetchContent or add_subdirectory gets leveret::leveret and nothing else.
option(LEVERET_PROGRAM "Build the executable, and what an installation needs" ${PROJECT_IS_TOP_LEVEL})
option(LEVERET_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL})
option(LEVERET_BENCH "Build the benchmarks" OFF)
option(LEVERET_FUZZ "Build the fuzz targets with libFuzzer (clang)" OFF)
option(LEVERET_SHARED "Build the shared library with the C and C++ interfaces" OFF)
option(LEVERET_GROUPS "Compile sources in groups: everything sooner, one changed file later" ON)

# The optional parts. docs/install.md says what a broker does without each.
include(CMakeDependentOption)
option(LEVERET_HTTP_API "Build the HTTP API and the web page" ON)
option(LEVERET_METRICS "Build the metrics for Prometheus" ON)
option(LEVERET_SQS "Build Amazon SQS's API" ON)
option(LEVERET_STOMP "Build STOMP" ON)
option(LEVERET_MQTT "Build MQTT" ON)
option(LEVERET_LINKS "Build shovels and federation" ON)
option(LEVERET_DISCOVERY "Build cluster discovery, which needs curl, c-ares and pugixml" ON)
cmake_dependent_option(LEVERET_LOGINS "Build logins by HTTP and OAuth 2" ON
    LEVERET_DISCOVERY OFF)
cmake_dependent_option(LEVERET_LDAP "Build logins by LDAP, which need libldap" ON LEVERET_LOGINS OFF)
cmake_dependent_option(LEVERET_KIT "Build the test kit" ON
    "LEVERET_HTTP_API;LEVERET_SQS;LEVERET_LINKS" OFF)
foreach(part HTTP_API METRICS SQS STOMP MQTT LINKS DISCOVERY LOGINS LDAP KIT)
    if(NOT LEVERET_${part})
        list(APPEND leveret_left_out LEVERET_${part})
    endif()
endforeach()
if(leveret_left_out AND (LEVERET_TESTS OR LEVERET_BENCH))
    message(FATAL_ERROR "Tests and benchmarks need ${leveret_left_out}. Set LEVERET_TESTS=OFF.")
endif()

if(PROJECT_IS_TOP_LEVEL)
    set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
    set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
endif()
# Names in unnamed namespaces have to differ within a target.
set(CMAKE_UNITY_BUILD ${LEVERET_GROUPS})
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)

if(LEVERET_SHARED)
    # For libraries and programs alike: they share a precompiled header. Calls within a file stay direct.
    add_compile_options(-fPIC -fno-semantic-interposition)
endif()

# g++ looks through its memory for garbage each time that has doubled. To start later takes 6 % less time and 130 MB more.
add_compile_options($<$<COMPILE_LANG_AND_ID:CXX,GNU>:--param=ggc-min-heapsize=524288>)

# Most compilers reject a header that was precompiled at another level of optimisation. g++ for
# x86-64 objects only to these two options, which -O2 turns on.
set(levels_share_headers OFF)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
    add_compile_options("$<$<COMPILE_LANGUAGE:CXX>:-munroll-only-small-loops;-mvzeroupper>")
    set(levels_share_headers ON)
endif()

# Objects do not contain the path of the checkout, so a compiler cache serves every clone.
add_compile_options(-fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)

include(GNUInstallDirs)
include(cmake/dependencies.cmake)

# Before version 11, fmt's check of format strings makes parsing a tenth slower. The other build
# types keep that check, and so does a host project, which may bring another fmt.
if(PROJECT_IS_TOP_LEVEL AND fmt_VERSION VERSION_LESS 11)
    add_compile_definitions($<$<CONFIG:Release>:FMT_CONSTEVAL=>)
endif()

add_library(leveret_warnings INTERFACE)
# g++ takes a group's sources for headers.
target_compile_options(leveret_warnings INTERFACE
    -Wall -Wextra -Wpedantic -Wno-missing-field-initializers
    $<$<AND:$<COMPILE_LANG_AND_ID:CXX,GNU>,$<BOOL:${LEVERET_GROUPS}>>:-Wno-subobject-linkage>)

# Asio and Beast consist of inline functions. If a host program had another version of them, the
# linker would mix the two. So Leveret's copies get namespaces of their own.
add_compile_definitions(asio=leveret_asio beast=leveret_beast)

# A libstdc++ that was built for an old C library, as conda-forge's is, measures the timeouts of
# std::condition_variable by the wall clock. Setting that clock back would prolong them all.
add_compile_definitions(_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1)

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
    if(NOT levels_share_headers)
        set_target_properties(${target} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
    endif()
endfunction()

# leveret_group(TARGET MAX): compiles the sources in as few groups of equal size as MAX files per
# group allow. Each group repeats several seconds of work on the same headers and templates, and
# the limit keeps a compiler below 2 GiB.
function(leveret_group target group_max)
    get_target_property(sources ${target} SOURCES)
    list(FILTER sources INCLUDE REGEX "[.]cc$")
    list(LENGTH sources count)
    math(EXPR groups "(${count} + ${group_max} - 1) / ${group_max}")
    math(EXPR group_size "(${count} + ${groups} - 1) / ${groups}")
    set_target_properties(${target} PROPERTIES UNITY_BUILD_BATCH_SIZE ${group_size})
endfunction()

# leveret_skip_optimiser(TARGET): optimising instrumented code takes most of the time of a build
# with a sanitizer. So this function turns it off, except where the simulations spend their time.
function(leveret_skip_optimiser target)
    if(NOT target MATCHES "^leveret_(protocol$|storage$|raft$|cluster_node$|core)")
        target_compile_options(${target} PRIVATE -O0)
        # A compiler rejects a header that was precompiled with optimisation.
        set_target_properties(${target} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
    endif()
endfunction()

# leveret_cold(TARGET): no message passes through it, so it is compiled with less optimisation and
# in larger groups.
function(leveret_cold target)
    leveret_optimise_less(${target})
    leveret_group(${target} 56)
    if(CMAKE_CXX_FLAGS MATCHES "-fsanitize=" AND NOT LEVERET_FUZZ)
        leveret_skip_optimiser(${target})
    endif()
endfunction()

# leveret_parsers(TARGET...): these libraries parse bytes from clients, other nodes or the disk. They
# keep UBSan's null and alignment checks where the preset omits those for speed.
function(leveret_parsers)
    if(LEVERET_CI_SANITIZER STREQUAL "asan")
        foreach(target IN LISTS ARGN)
            if(TARGET ${target})
                target_compile_options(${target} PRIVATE -fsanitize=null,alignment -fno-sanitize-recover=all)
            endif()
        endforeach()
    endif()
endfunction()

# leveret_library(NAME [COLD] SOURCES ... [COLD_SOURCES ...] LIBRARIES ...): a static library seen from the root of the tree.
# COLD, COLD_SOURCES: see leveret_cold().
# MESSAGE_PATH_SOURCES: they compile as one unit, so that [[gnu::flatten]] can inline across them.
# CORE_HEADERS: nearly all of its sources read the core's headers: see broker/core/CMakeLists.txt.
function(leveret_library name)
    cmake_parse_arguments(ARG "COLD;CORE_HEADERS" ""
        "SOURCES;COLD_SOURCES;MESSAGE_PATH_SOURCES;LIBRARIES" ${ARGN})
    add_library(${name} STATIC ${ARG_SOURCES})
    leveret_group(${name} 36)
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
        # The preset asan-fast, which CI uses, puts little load on a whole broker.
        if(LEVERET_CI_SANITIZER STREQUAL "asan")
            leveret_skip_optimiser(${target})
        endif()
    endforeach()
endfunction()

# leveret_optional(TARGET PART [REGEX]): if the option LEVERET_PART is off, the target loses the
# sources that match, and its other sources see the macro LEVERET_WITHOUT_PART.
function(leveret_optional target part)
    if(LEVERET_${part})
        return()
    endif()
    target_compile_definitions(${target} PRIVATE LEVERET_WITHOUT_${part})
    if(ARGN)
        get_target_property(sources ${target} SOURCES)
        list(FILTER sources EXCLUDE REGEX "${ARGN}")
        set_target_properties(${target} PROPERTIES SOURCES "${sources}")
    endif()
endfunction()

# leveret_app_sources(SOURCE...): adds files of the current folder to the library of broker/app. They
# read the same large headers, so they compile much sooner as one group.
function(leveret_app_sources)
    list(TRANSFORM ARGN PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
    set_property(GLOBAL APPEND PROPERTY leveret_app_sources ${ARGN})
endfunction()

# Each folder includes itself and what stands above it here (tests/tidy checks it).
add_subdirectory(protocol)
add_subdirectory(storage)
add_subdirectory(cluster)
add_subdirectory(broker)
leveret_parsers(
    leveret_protocol leveret_storage leveret_outbound leveret_raft leveret_transport leveret_cluster_node
    leveret_core_types leveret_session leveret_amqp leveret_proxy leveret_config leveret_http leveret_http_server
    leveret_amqp_client leveret_sqs leveret_stomp leveret_websocket
    leveret_http_codec leveret_mqtt_codec leveret_stomp_codec leveret_websocket_codec)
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
