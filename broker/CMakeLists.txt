# Left to right: each folder includes itself and what stands before it. A folder that an option
# leaves out adds only its descriptor.
set(folders core session amqp metrics net auth config http amqp_client links client management ctl
    node member control websocket service sqs stomp mqtt logins testkit)
if(LEVERET_PROGRAM)
    list(APPEND folders bench)
endif()
if(NOT (LEVERET_STOMP OR LEVERET_MQTT))
    list(REMOVE_ITEM folders websocket)
endif()

# Every command line. CLI11 has headers only, which take longer to compile than all that asks them: one group does.
find_package(CLI11 REQUIRED)
set(command_lines ctl/ctl_options.cc)
if(LEVERET_PROGRAM)
    list(APPEND command_lines app/process/command_line.cc bench/load_options.cc)
endif()
leveret_library(leveret_command_lines COLD
    SOURCES ${command_lines}
    LIBRARIES leveret_config leveret_amqp_client)
target_compile_definitions(leveret_command_lines PRIVATE LEVERET_VERSION="${PROJECT_VERSION}")

foreach(folder IN LISTS folders ITEMS app)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
        add_subdirectory(${folder})
    endif()
endforeach()
