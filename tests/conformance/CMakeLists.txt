# What RabbitMQ does, replayed against the real binary: one ctest test a topic, its cases side by side.
file(GLOB topics RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS *_cases.py)
list(TRANSFORM topics REPLACE "_cases[.]py$" "")

set(run /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/run.py)
foreach(topic IN LISTS topics)
    leveret_command_test(conformance.${topic}
        COMMAND ${run} --topic ${topic}
        LABELS conformance integration quick
        TARGETS leveret
        ENVIRONMENT LEVERET=$<TARGET_FILE:leveret>)
    leveret_command_test(conformance.cluster.${topic}
        COMMAND ${run} --topic ${topic}
        LABELS cluster conformance integration
        TARGETS leveret
        ENVIRONMENT LEVERET=$<TARGET_FILE:leveret> CONFORMANCE_IN_A_CLUSTER=1)
endforeach()
leveret_command_test(conformance.rows COMMAND ${run} --rows LABELS conformance quick)
