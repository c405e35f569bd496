leveret_library(leveret_bench
    SOURCES
        bench.cc
        confirm_window.cc
        consumer.cc
        histogram.cc
        load_plan.cc
        load_run.cc
        producer.cc
        progress_line.cc
        publish_frames.cc
        run_report.cc
        sequence_check.cc
        server_probe.cc
    LIBRARIES leveret_command_lines leveret_amqp_client leveret_protocol Threads::Threads)
