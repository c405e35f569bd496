# These tests plant a violation for each linter. They need the packages that `./dev lint` installs.
leveret_python_test(Linters lint_test LABELS lint tidy)
