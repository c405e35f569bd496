leveret_python_test(Runner runner_test LABELS quick tidy)
