# The files in platform/ replace the broker's own of the same name, which the linker then leaves in
# their libraries.
leveret_test(node_simulation_test
    SOURCES
        clients_test.cc
        cluster.cc
        embedded_client.cc
        ledger.cc
        node.cc
        platform/background_jobs.cc
        platform/disk.cc
        platform/durable_storage.cc
        platform/event_loop.cc
        platform/platform.cc
        platform/system_calls.cc
        repair_test.cc
        restart_test.cc
        stomp_client.cc
    LIBRARIES leveret_app leveret_client leveret_member leveret_stomp_codec
    SEEDED
        ClientSimulation.AccountsForEveryMessage
        RepairSimulation.NoRepairMakesThingsWorseAndEveryRepairEnds)
foreach(call accept4 bind clock_gettime connect getpeername getrandom getsockname socket statvfs)
    target_link_options(node_simulation_test PRIVATE LINKER:--wrap=${call})
endforeach()
