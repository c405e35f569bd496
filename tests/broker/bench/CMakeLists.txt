leveret_test(leveret_bench_test
    SOURCES
        confirm_window_test.cc
        histogram_test.cc
        load_options_test.cc
        load_plan_test.cc
        pacer_test.cc
        progress_line_test.cc
        publish_frames_test.cc
        run_report_test.cc
        sequence_check_test.cc
        server_probe_test.cc
    LIBRARIES leveret_bench)

if(TARGET leveret_app)
    leveret_test(leveret_bench_run_test
        SOURCES load_run_test.cc
        LIBRARIES leveret_bench leveret_app
        LABELS concurrent)
endif()
