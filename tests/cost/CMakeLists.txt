# The counts are recorded for the optimised build.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Release")
    return()
endif()
foreach(case test_cost.Rules test_cost.Workloads)
    leveret_python_test(cost.${case} ${case}
        LABELS cost integration
        TARGETS leveret
        ENVIRONMENT LEVERET=$<TARGET_FILE:leveret>)
endforeach()
if(TARGET floor)
    leveret_python_test(cost.test_floor test_floor
        LABELS cost integration
        TARGETS leveret floor
        ENVIRONMENT LEVERET=$<TARGET_FILE:leveret> FLOOR=$<TARGET_FILE:floor>
            PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/integration/helpers)
endif()
