# How a project takes Leveret in as source. Configuring it checks that it gets the library and nothing besides.
cmake_minimum_required(VERSION 3.25)
project(fetch_content LANGUAGES CXX)

include(FetchContent)
FetchContent_Declare(leveret SOURCE_DIR ${LEVERET_SOURCE} OVERRIDE_FIND_PACKAGE)
FetchContent_MakeAvailable(leveret)

add_executable(fetch_content fetch_content.cc)
target_link_libraries(fetch_content PRIVATE leveret::leveret)
add_subdirectory(${LEVERET_SOURCE}/examples/pipeline pipeline)

foreach(target leveret leveret_bench protocol_test core_bench)
    if(TARGET ${target})
        message(FATAL_ERROR "${target} is built for a project that wants the library alone")
    endif()
endforeach()
foreach(variable CMAKE_RUNTIME_OUTPUT_DIRECTORY CMAKE_EXPORT_COMPILE_COMMANDS CMAKE_UNITY_BUILD)
    if(${variable})
        message(FATAL_ERROR "${variable} reaches the parent project")
    endif()
endforeach()
