# libraft: 0.22.1, no other. 0.15 of bookworm itself loses applied entries, later ones free what this one leaves to us. The static
# library: what runs is then what was tested, and only the consensus core of it is taken (LGPL-3 with an exception for this).
set(LEVERET_RAFT_SOURCE "" CACHE PATH
    "Unpacked source of libraft 0.22.1: it is built along with its assertions and our flags, e.g. sanitizers")

if(LEVERET_RAFT_SOURCE)
    file(GLOB raft_sources ${LEVERET_RAFT_SOURCE}/src/*.c)
    list(FILTER raft_sources EXCLUDE REGEX "/(uv[^/]*|compress|fixture)\\.c$")
    add_library(leveret_libraft STATIC ${raft_sources})
    target_include_directories(leveret_libraft SYSTEM PUBLIC
        $<BUILD_INTERFACE:${LEVERET_RAFT_SOURCE}/include>)
    target_compile_options(leveret_libraft PRIVATE -w -UNDEBUG)
    target_compile_definitions(leveret_libraft PRIVATE _GNU_SOURCE)
    set(raft_header ${LEVERET_RAFT_SOURCE}/include/raft.h)
else()
    find_path(RAFT_INCLUDE_DIR raft.h)
    find_library(RAFT_LIBRARY NAMES libraft.a)
    set(raft_header ${RAFT_INCLUDE_DIR}/raft.h)
endif()

set(raft_version "none")
if(EXISTS ${raft_header} AND (LEVERET_RAFT_SOURCE OR RAFT_LIBRARY))
    set(raft_version "")
    foreach(part MAJOR MINOR RELEASE)
        file(STRINGS ${raft_header} line REGEX "^#define RAFT_VERSION_${part} ")
        string(REGEX MATCH "[0-9]+" number "${line}")
        list(APPEND raft_version "${number}")
    endforeach()
    list(JOIN raft_version "." raft_version)
endif()
if(NOT raft_version STREQUAL "0.22.1")
    message(FATAL_ERROR "libraft 0.22.1 is needed, found: ${raft_version}. "
        "It is libraft-dev of bookworm-backports; ./dev build installs it.")
endif()

leveret_library(leveret_raft
    SOURCES
        configuration.cc
        election_timeout.cc
        engine.c
        engine_election.c
        engine_progress.c
        history.cc
        leader_lease.cc
        log_record.cc
        log_store.cc
        message.cc
        raft_group.cc
        raft_group_membership.cc
        raft_group_receive.cc
        raft_group_send.cc
    LIBRARIES leveret_storage)
# The headers are precompiled for C++ alone.
set_target_properties(leveret_raft PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
if(LEVERET_RAFT_SOURCE)
    target_link_libraries(leveret_raft PRIVATE leveret_libraft)
else()
    target_include_directories(leveret_raft SYSTEM PRIVATE ${RAFT_INCLUDE_DIR})
    target_link_libraries(leveret_raft PRIVATE ${RAFT_LIBRARY})
endif()
