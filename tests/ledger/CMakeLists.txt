# These tests play a few fixed plans. `./dev soak ledger` meets every pair.
if(NOT TARGET leveret_c)
    return()
endif()
leveret_list_python_cases(cases test_ledger.py)
list(FILTER cases INCLUDE REGEX "[.]Sample[.]")
foreach(case IN LISTS cases ITEMS test_ledger.Checks test_ledger.Plans)
    leveret_python_test(ledger.${case} ${case}
        LABELS ledger integration
        TARGETS leveret leveret_c
        ENVIRONMENT LEVERET=$<TARGET_FILE:leveret> LEVERET_LIBRARY=$<TARGET_FILE:leveret_c>)
endforeach()
