# shellcheck shell=bash
# The stages of a test run: what each builds, and which tests it gives to ctest. `dev` sources this
# file and supplies `say`, `timed`, `install_for_tests`, `configure`, `compile` and `build_release`.

# Each run of ctest leaves a JUnit file, and `report` sums them up.
results=()
ctest_status=0
ctest_prefix=()
# This pattern excludes the batches, which repeat tests that are also registered one by one.
readonly single_tests_only='_NOT_BUILT|^batch[.]'

# run_ctest STAGE PRESET CTEST-OPTION...: runs tests and continues after failures. A test that hangs
# fails after 15 minutes. The two slots per core are explained in register.cmake.
run_ctest() {
    local file=$PWD/build/results/$1.xml
    mkdir -p build/results
    rm -f "$file"
    results+=("$file")
    # While the kernel writes a build's files, a broker's sync can outlast a client's timeout.
    sync --file-system build
    timed "$1 tests" "${ctest_prefix[@]}" \
        ctest --test-dir "build/$2" --parallel $((2 * $(nproc))) --timeout 900 \
        --output-on-failure --output-junit "$file" --test-output-truncation head \
        --exclude-regex _NOT_BUILT --no-tests=error "${@:3}" || ctest_status=$?
}

report() {
    /usr/bin/python3 -B tests/runner/report.py "${results[@]}"
    return "$ctest_status"
}

sanitizer_options() {
    export ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1
    export UBSAN_OPTIONS=print_stacktrace=1
    export TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1
}

# ThreadSanitizer may be unable to map its shadow memory if the kernel randomises addresses widely.
without_aslr() {
    if setarch "$(uname -m)" -R true 2>/dev/null; then
        ctest_prefix=(setarch "$(uname -m)" -R)
    fi
}

# in_background LOG COMMAND...: starts a program that uses the processor time which the running
# tests leave. finish_background waits for it. Its result is ignored: the caller repeats the step in
# the foreground, which then has nothing left to do but to show the errors.
background_job=
in_background() {
    # The kernel may share processors between sessions first, so the job gets a session with a low
    # priority.
    setsid bash -c '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec nice -n 19 "$@"' bash \
        "${@:2}" >"build/$1" 2>&1 &
    background_job=$!
    trap 'kill -- "-$background_job" 2>/dev/null' EXIT
}

finish_background() {
    { echo 0 >"/proc/$background_job/autogroup"; } 2>/dev/null || true
    wait "$background_job" || true
    trap - EXIT
}

# CI's sanitized programs: `./dev build-sanitized`. They take objects from the release build.
build_sanitized() {
    configure asan-fast
    compile asan-fast asan_tests
    configure tsan-fast
    compile tsan-fast tsan_tests
}

# selects_tests CTEST-OPTION...: succeeds if the options contain -R or -L.
selects_tests() {
    local option
    for option in "$@"; do
        case $option in
        -LE*) ;;
        -R* | -L* | --tests-regex* | --label-regex*) return 0 ;;
        esac
    done
    return 1
}

run_quick_tests() {
    install_for_tests client
    build_release quick_tests
    say "the quick tests"
    run_ctest quick release --label-regex '^quick$' --label-exclude '^batched$' "$@"
}

run_selected_tests() {
    local needs targets=() groups=()
    install_for_tests
    configure release -DLEVERET_TESTS=ON -DLEVERET_BENCH=ON
    needs=$(/usr/bin/python3 -B tests/runner/needs.py build/release "$@")
    { read -r -a targets && read -r -a groups; } <<<"$needs"$'\n'
    install_for_tests "${groups[@]}"
    [[ ${#targets[@]} -eq 0 ]] || compile release "${targets[@]}"
    run_ctest selected release --exclude-regex "$single_tests_only" "$@"
}

run_other_tests() {
    install_for_tests client service browser lint
    build_release
    in_background compile-sanitized.log ./dev build-sanitized
    say "the other tests of the release build"
    run_ctest rest release --label-exclude '^(quick|batched)$' "$@"
    finish_background
    build_sanitized

    sanitizer_options
    say "the parsers, the journal, the core, the protocols and the client under ASan and UBSan"
    run_ctest asan asan-fast --label-regex '^whole$' --label-regex '^asan$' "$@"
    say "the journal and the network threads under TSan"
    without_aslr
    run_ctest tsan tsan-fast --label-regex '^tsan$' "$@"
}
