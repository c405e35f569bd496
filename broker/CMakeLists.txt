# Left to right: each folder includes itself and what stands before it. A folder that an option
# leaves out adds only its descriptor.
set(folders core session amqp metrics net auth config http amqp_client links client management ctl
    node member websocket service sqs stomp mqtt logins testkit)
if(LEVERET_PROGRAM)
    list(APPEND folders bench)
endif()
if(NOT (LEVERET_STOMP OR LEVERET_MQTT))
    list(REMOVE_ITEM folders websocket)
endif()

# Every command line. CLI11 has headers only, which take longer to compile than all that asks them: one group does.
if(LEVERET_PROGRAM)
    leveret_library(leveret_command_lines COLD
        SOURCES ctl/ctl_options.cc app/process/command_line.cc bench/load_options.cc
        LIBRARIES leveret_config leveret_amqp_client)
    target_include_directories(leveret_command_lines SYSTEM PRIVATE
        $<TARGET_PROPERTY:CLI11::CLI11,INTERFACE_INCLUDE_DIRECTORIES>)
    target_compile_definitions(leveret_command_lines PRIVATE LEVERET_VERSION="${PROJECT_VERSION}")
endif()

foreach(folder IN LISTS folders ITEMS app)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
        add_subdirectory(${folder})
    endif()
endforeach()
