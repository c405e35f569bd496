# Finds all that the chosen parts need, and then fails with one line for each dependency that is
# missing or outside its supported range. docs/install.md repeats the ranges.
option(LEVERET_ALLOW_NEWER "Accept libraries that are newer than the supported ones" OFF)
set(LEVERET_RAFT_SOURCE "" CACHE PATH
    "Unpacked source of libraft 0.22.1, which is then built with its assertions and our flags")

set(leveret_unmet "")

# leveret_need(NAME VERSION LOWEST HIGHEST PACKAGE): VERSION is empty if the library is missing.
# HIGHEST includes all versions that start with it. PACKAGE is Debian's name.
function(leveret_need name version lowest highest package)
    string(REGEX REPLACE "[0-9]+" "[0-9]+" same_parts "^${highest}")
    string(REGEX MATCH "${same_parts}" start "${version}")
    set(range "${lowest} to ${highest}.x")
    set(may_be_newer ${LEVERET_ALLOW_NEWER})
    if(lowest STREQUAL highest)
        set(range ${lowest})
        set(may_be_newer OFF)
    endif()
    if(version STREQUAL "")
        set(problem "it is missing (Debian: ${package})")
    elseif(version VERSION_LESS lowest OR (lowest STREQUAL highest AND NOT start STREQUAL lowest))
        set(problem "this is ${version}")
    elseif(start VERSION_GREATER highest AND NOT may_be_newer)
        set(problem "this is ${version}; -DLEVERET_ALLOW_NEWER=ON tries it")
    else()
        return()
    endif()
    set(leveret_unmet "${leveret_unmet}\n  ${name} ${range} is needed, but ${problem}" PARENT_SCOPE)
endfunction()

# leveret_find(PREFIX HEADER LIBRARIES [MACRO...]): sets PREFIX_INCLUDE_DIR and, if LIBRARIES is not
# empty, PREFIX_LIBRARY. PREFIX_VERSION gets the macros' numbers, or is empty if a file is missing.
function(leveret_find prefix header libraries)
    set(roots ${${prefix}_ROOT} $ENV{${prefix}_ROOT})
    find_path(${prefix}_INCLUDE_DIR ${header} HINTS ${roots} PATH_SUFFIXES include)
    if(libraries)
        find_library(${prefix}_LIBRARY NAMES ${libraries} NAMES_PER_DIR
            HINTS ${roots} PATH_SUFFIXES lib)
    endif()
    set(version "")
    if(EXISTS "${${prefix}_INCLUDE_DIR}/${header}" AND (${prefix}_LIBRARY OR NOT libraries))
        leveret_read_version(version ${${prefix}_INCLUDE_DIR}/${header} ${ARGN})
    endif()
    set(${prefix}_VERSION "${version}" PARENT_SCOPE)
endfunction()

function(leveret_read_version out header)
    set(numbers "")
    foreach(macro IN LISTS ARGN)
        file(STRINGS ${header} line REGEX "^#[ \t]*define[ \t]+${macro}[ \t]" LIMIT_COUNT 1)
        string(REGEX MATCH "[ \t]([0-9]+)" number "${line}")
        list(APPEND numbers "${CMAKE_MATCH_1}")
    endforeach()
    list(JOIN numbers "." version)
    set(${out} "${version}" PARENT_SCOPE)
endfunction()

# leveret_package(NAME LOWEST HIGHEST PACKAGE [OPTION...]) is for libraries that CMake finds itself.
macro(leveret_package name lowest highest package)
    find_package(${name} QUIET ${ARGN})
    string(TOUPPER ${name} upper)
    set(found "")
    if(${name}_FOUND OR ${upper}_FOUND)
        # A library that a host project fetches states no version.
        set(found ${lowest})
        foreach(variable ${upper}_VERSION_STRING ${upper}_VERSION ${name}_VERSION)
            if(${variable})
                set(found ${${variable}})
            endif()
        endforeach()
    endif()
    leveret_need(${name} "${found}" ${lowest} ${highest} "${package}")
endmacro()

if((CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
        OR (CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 22))
    string(APPEND leveret_unmet "\n  g++ 16, clang 22 or a later one is needed, "
        "but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_VERSION}")
endif()

find_package(Threads REQUIRED)
leveret_package(Boost 1.81 1 "libboost-json-dev, libboost-url-dev" COMPONENTS json url)
foreach(part json url)
    string(TOUPPER ${part} upper)
    if(Boost_FOUND AND NOT TARGET Boost::${part})
        string(APPEND leveret_unmet
            "\n  Boost.${upper} is needed, but it is missing (Debian: libboost-${part}-dev)")
    endif()
endforeach()
leveret_package(fmt 9.1 12 libfmt-dev CONFIG)
leveret_package(OpenSSL 3.0 3 libssl-dev)

leveret_find(ROCKSDB rocksdb/version.h rocksdb ROCKSDB_MAJOR ROCKSDB_MINOR ROCKSDB_PATCH)
leveret_need(RocksDB "${ROCKSDB_VERSION}" 7.8 11 librocksdb-dev)
# This version has no means to delete a damaged table of level 0 (see storage/rocksdb/table_repair.cc).
if(ROCKSDB_VERSION MATCHES "^10[.]0[.]")
    string(APPEND leveret_unmet "\n  RocksDB 10.0 is not supported, but 9.x and 10.1 are")
endif()

# Version 0.15 loses applied entries, and later ones free memory that this one leaves to its user.
# The static library comes first, so that the tested code runs, and only its consensus core is linked.
set(raft_macros RAFT_VERSION_MAJOR RAFT_VERSION_MINOR RAFT_VERSION_RELEASE)
set(RAFT_VERSION "")
if(NOT LEVERET_RAFT_SOURCE)
    leveret_find(RAFT raft.h "libraft.a;raft" ${raft_macros})
elseif(EXISTS ${LEVERET_RAFT_SOURCE}/include/raft.h.in)
    leveret_read_version(RAFT_VERSION ${LEVERET_RAFT_SOURCE}/include/raft.h.in ${raft_macros})
elseif(EXISTS ${LEVERET_RAFT_SOURCE}/include/raft.h)
    leveret_read_version(RAFT_VERSION ${LEVERET_RAFT_SOURCE}/include/raft.h ${raft_macros})
endif()
leveret_need(libraft "${RAFT_VERSION}" 0.22.1 0.22.1 libraft-dev)

leveret_find(PCRE2 pcre2.h pcre2-8 PCRE2_MAJOR PCRE2_MINOR)
leveret_need(PCRE2 "${PCRE2_VERSION}" 10.42 10 libpcre2-dev)

# RE2's headers have no version.
leveret_find(RE2 re2/re2.h re2)
if(NOT RE2_INCLUDE_DIR OR NOT RE2_LIBRARY)
    string(APPEND leveret_unmet "\n  RE2 is needed, but it is missing (Debian: libre2-dev)")
endif()

if(LEVERET_HTTP_API)
    leveret_package(ZLIB 1.2 1 zlib1g-dev)
endif()
if(LEVERET_DISCOVERY)
    # libcurl and libldap are loaded when they are first needed, so only their headers are used.
    leveret_find(CURL curl/curlver.h "" LIBCURL_VERSION_MAJOR LIBCURL_VERSION_MINOR)
    leveret_need(curl "${CURL_VERSION}" 7.88 8 libcurl4-openssl-dev)
    leveret_find(CARES ares_version.h cares ARES_VERSION_MAJOR ARES_VERSION_MINOR)
    leveret_need(c-ares "${CARES_VERSION}" 1.18 1 libc-ares-dev)
    leveret_find(PUGIXML pugixml.hpp pugixml PUGIXML_VERSION)
    string(REGEX REPLACE "^([0-9])([0-9][0-9]).*" "\\1.\\2" PUGIXML_VERSION "${PUGIXML_VERSION}")
    leveret_need(pugixml "${PUGIXML_VERSION}" 1.13 1 libpugixml-dev)
endif()
if(LEVERET_LDAP)
    leveret_find(LDAP ldap_features.h "" LDAP_VENDOR_VERSION_MAJOR LDAP_VENDOR_VERSION_MINOR)
    leveret_need(OpenLDAP "${LDAP_VERSION}" 2.5 2 libldap-dev)
endif()
if(LEVERET_PROGRAM)
    leveret_package(spdlog 1.10 1 libspdlog-dev CONFIG)
    if(spdlog_FOUND AND NOT SPDLOG_FMT_EXTERNAL AND NOT SPDLOG_FMT_EXTERNAL_HO)
        string(APPEND leveret_unmet "\n  spdlog must be built with SPDLOG_FMT_EXTERNAL, "
            "because its own copy of fmt conflicts with ours")
    endif()
    leveret_package(CLI11 2.1 2 libcli11-dev CONFIG)
endif()
if(LEVERET_TESTS)
    leveret_package(GTest 1.12 1 libgtest-dev CONFIG)
endif()
if(LEVERET_BENCH)
    leveret_package(benchmark 1.7 1 libbenchmark-dev CONFIG)
endif()

if(leveret_unmet)
    message(FATAL_ERROR "Leveret cannot be built with what is installed:${leveret_unmet}\n"
        "CMake remembers where it found a library. If you install another one elsewhere, delete "
        "${CMAKE_BINARY_DIR}/CMakeCache.txt.")
endif()
