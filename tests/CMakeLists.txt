include(GoogleTest)
include(${CMAKE_CURRENT_SOURCE_DIR}/runner/sanitizers.cmake)
include(${CMAKE_CURRENT_SOURCE_DIR}/runner/register.cmake)
include(${CMAKE_CURRENT_SOURCE_DIR}/fuzz/leveret_fuzz.cmake)

# The folders of unit tests mirror those of the source.
foreach(folder protocol storage cluster broker simulation fuzz tidy lint runner integration explore
        ledger cost kit packaging conformance)
    add_subdirectory(${folder})
endforeach()

leveret_write_test_index()
if(LEVERET_CI_SANITIZER)
    leveret_borrow_objects(${LEVERET_CI_SANITIZER} ${PROJECT_SOURCE_DIR})
endif()
