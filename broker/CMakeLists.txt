# Left to right: each folder includes itself and what stands before it.
set(folders core local session metrics net auth config http client transfer management sqs testkit drain ctl)
if(LEVERET_PROGRAM)
    list(APPEND folders load)
endif()
if(NOT LEVERET_SQS)
    list(REMOVE_ITEM folders sqs)
endif()
if(NOT LEVERET_KIT)
    list(REMOVE_ITEM folders testkit)
endif()

# Every command line. CLI11 has headers only, which take longer to compile than all that asks them: one group does.
find_package(CLI11 REQUIRED)
set(command_lines ctl/ctl_options.cc)
if(LEVERET_PROGRAM)
    list(APPEND command_lines app/process/command_line.cc load/load_options.cc)
endif()
leveret_library(leveret_command_lines COLD
    SOURCES ${command_lines}
    LIBRARIES leveret_config leveret_client)
target_compile_definitions(leveret_command_lines PRIVATE LEVERET_VERSION="${PROJECT_VERSION}")

foreach(folder IN LISTS folders ITEMS app)
    if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt)
        add_subdirectory(${folder})
    endif()
endforeach()
