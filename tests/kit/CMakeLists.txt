# These tests use the Python binding from the tree. tests/packaging tests the installed packages.
set(common TARGETS leveret ENVIRONMENT LEVERET=$<TARGET_FILE:leveret>)
leveret_python_test(kit.scenarios test_scenarios LABELS integration kit quick ${common})
leveret_python_test(kit.python test_python LABELS integration kit ${common})
leveret_python_test(kit.attached test_attached LABELS integration kit ${common})
leveret_python_test(kit.celery test_celery LABELS integration kit ${common})
