# A precompiled header of C++ cannot serve a C file, so the C cases are a library of their own.
add_library(c_client_cases STATIC EXCLUDE_FROM_ALL c_client_cases.c)
target_include_directories(c_client_cases PRIVATE
    ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/broker/include)
target_compile_options(c_client_cases PRIVATE
    -O0 -Wall -Wextra -Wpedantic -Wno-missing-field-initializers)
leveret_test(leveret_library_test
    SOURCES
        asio_test.cc
        c_client_test.cc
        guest_test.cc
    LIBRARIES c_client_cases leveret_c_interface leveret_app leveret_config
    LABELS concurrent embedding)
