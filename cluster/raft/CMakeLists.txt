if(LEVERET_RAFT_SOURCE)
    file(GLOB raft_sources ${LEVERET_RAFT_SOURCE}/src/*.c)
    list(FILTER raft_sources EXCLUDE REGEX "/(uv[^/]*|compress|fixture)\\.c$")
    add_library(leveret_libraft STATIC ${raft_sources})
    target_include_directories(leveret_libraft SYSTEM PUBLIC
        $<BUILD_INTERFACE:${LEVERET_RAFT_SOURCE}/include>)
    # libraft's own configure script makes this header. Its one variable may be empty.
    if(NOT EXISTS ${LEVERET_RAFT_SOURCE}/include/raft.h)
        configure_file(${LEVERET_RAFT_SOURCE}/include/raft.h.in libraft/include/raft.h @ONLY)
        target_include_directories(leveret_libraft SYSTEM PUBLIC
            $<BUILD_INTERFACE:${CMAKE_CURRENT_BINARY_DIR}/libraft/include>)
    endif()
    set_target_properties(leveret_libraft PROPERTIES C_STANDARD 11)
    target_compile_options(leveret_libraft PRIVATE -w -UNDEBUG)
    target_compile_definitions(leveret_libraft PRIVATE _GNU_SOURCE)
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
