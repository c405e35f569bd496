# Packages of the binary that is built anyway, tried outside the checkout. ./dev package makes the same.
set(packages ${CMAKE_CURRENT_BINARY_DIR}/packages)
set(common
    LABELS integration packaging
    TARGETS ${leveret_products}
    ENVIRONMENT LEVERET_BUILD=${PROJECT_BINARY_DIR} PACKAGES=${packages})

# packaging_test(NAME MAKER): test_NAME.py, after packaging/MAKER.py has made its package.
function(packaging_test name maker)
    leveret_command_test(packaging.make_${name}
        COMMAND /usr/bin/python3 ${PROJECT_SOURCE_DIR}/packaging/${maker}.py ${packages} ${common})
    leveret_python_test(packaging.${name} test_${name} ${common})
    set_tests_properties(packaging.make_${name} PROPERTIES FIXTURES_SETUP ${name}_package)
    set_tests_properties(packaging.${name} PROPERTIES FIXTURES_REQUIRED ${name}_package)
endfunction()

packaging_test(debian debian_package)
leveret_python_test(packaging.debian_documents test_debian_documents LABELS integration packaging)
if(LEVERET_SHARED)
    leveret_python_test(packaging.c_library test_c_library ${common})
    leveret_python_test(packaging.cxx_library test_cxx_library ${common})
    set_tests_properties(packaging.c_library packaging.cxx_library
        PROPERTIES FIXTURES_REQUIRED debian_package)
endif()
packaging_test(wheel python_wheel)
leveret_python_test(packaging.bundle test_bundle ${common})
set_tests_properties(packaging.bundle PROPERTIES FIXTURES_REQUIRED wheel_package)
packaging_test(npm npm_package)
packaging_test(jar java_package)

# What every package has of packaging/share.
foreach(name completion man_page)
    leveret_python_test(packaging.${name} test_${name} ${common})
endforeach()
