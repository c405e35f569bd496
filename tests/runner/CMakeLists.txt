leveret_python_test(Runner runner_test LABELS quick tidy)
leveret_python_test(dependencies.systems dependencies_test.Systems LABELS quick tidy)
leveret_python_test(dependencies.ranges dependencies_test.Ranges LABELS integration tidy)
