# These tests play a few fixed seeds. `./dev soak explore` plays many.
leveret_list_python_cases(cases test_explore.py)
foreach(case IN LISTS cases)
    leveret_python_test(explore.${case} ${case}
        LABELS explore integration
        TARGETS leveret
        ENVIRONMENT LEVERET=$<TARGET_FILE:leveret>)
endforeach()
