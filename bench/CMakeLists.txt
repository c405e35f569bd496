# leveret_micro_bench(FILE LIBRARIES ...): a program of the file's name, where the file is there.
# It is built on request. A build of everything only checks that the file compiles, which takes
# half of the time without the optimiser.
function(leveret_micro_bench file)
    cmake_parse_arguments(ARG "" "" "LIBRARIES" ${ARGN})
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${file})
        get_filename_component(name ${file} NAME_WE)
        add_executable(${name} EXCLUDE_FROM_ALL ${file})
        add_library(${name}_check OBJECT ${file})
        target_compile_options(${name}_check PRIVATE -O0)
        foreach(target ${name} ${name}_check)
            target_link_libraries(
                ${target} PRIVATE ${ARG_LIBRARIES} benchmark::benchmark_main leveret_warnings)
        endforeach()
    endif()
endfunction()

leveret_micro_bench(micro/client_growth_bench.cc
    LIBRARIES leveret_c_interface leveret_app leveret_config)
leveret_micro_bench(micro/core_bench.cc LIBRARIES leveret_core)
leveret_micro_bench(micro/move_in_bench.cc LIBRARIES leveret_core)
leveret_micro_bench(micro/protocol_bench.cc LIBRARIES leveret_protocol)
leveret_micro_bench(micro/raft_bench.cc LIBRARIES leveret_raft)
leveret_micro_bench(micro/scaling_bench.cc LIBRARIES leveret_core)
leveret_micro_bench(micro/session_bench.cc LIBRARIES leveret_amqp)
leveret_micro_bench(micro/storage_bench.cc LIBRARIES leveret_storage)
leveret_micro_bench(micro/topic_bench.cc LIBRARIES leveret_core)

# ZeroMQ and SQLite are only what this benchmark compares with, so the others build without them.
find_library(ZMQ_LIBRARY zmq)
find_package(SQLite3 QUIET)
if(ZMQ_LIBRARY AND SQLite3_FOUND)
    add_executable(embedded_bench micro/embedded_bench.cc)
    target_link_libraries(embedded_bench PRIVATE
        leveret_app ${ZMQ_LIBRARY} SQLite3::SQLite3 benchmark::benchmark leveret_warnings)
endif()

add_executable(floor floor.cc)
target_link_libraries(floor PRIVATE leveret_amqp leveret_warnings)
