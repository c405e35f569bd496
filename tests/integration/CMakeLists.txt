# Real clients against the real binary. Every case of every test_*.py is a test, with brokers of its
# own.
file(GLOB files RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} CONFIGURE_DEPENDS */test_*.py)
leveret_list_python_cases(cases ${files})

# The folder of a file is its label. Names of files are unique, so that a case needs no folder in its
# name.
set(here ${CMAKE_CURRENT_SOURCE_DIR})
foreach(file IN LISTS files)
    cmake_path(GET file STEM stem)
    cmake_path(GET file PARENT_PATH folder)
    if(DEFINED folder_of_${stem})
        message(FATAL_ERROR "${stem}.py is in ${folder} and in ${folder_of_${stem}}")
    endif()
    set(folder_of_${stem} ${folder})
endforeach()

# `./dev test` runs these. Together they cross each boundary of the process once.
set(quick
    test_access.Secrets.test_none_is_logged_at_debug_level
    test_amqp_tools.AmqpTools.test_declare_publish_get_delete
    test_backup.BackupTest.test_a_copy_holds_what_was_confirmed
    test_crash.Crash.test_kill_and_undo_what_was_not_synced
    test_ctl.Listings.test_queues
    test_ctl.Operations.test_purge_and_delete
    test_definitions.LoadedAtTheStart.test_files_build_on_those_before_them
    test_formation.FormationTest.test_three_blank_nodes_are_one_cluster
    test_kit_record.Clock.test_one_call_plays_five_retries
    test_kombu.Kombu.test_producer_and_consumer
    test_kombu.PyAmqp.test_confirmed_publish
    test_long_names.Refused.test_in_arguments_over_amqp
    test_management.Access.test_permissions_hold
    test_management.Queues.test_life_of_a_queue
    test_manual.ManualTest.test_every_key_is_there
    test_manual.ManualTest.test_every_verb_is_there
    test_manual.ManualTest.test_generated_tables
    test_mqtt.Clients.test_paho_over_every_transport
    test_pika.Blocking.test_confirms
    test_pika.Blocking.test_large_and_empty_bodies
    test_pika.Blocking.test_transactions
    test_pika.Shutdown.test_clients_are_told
    lanes.test_pika.Blocking.test_confirms
    test_prometheus.Metrics.test_counts_are_there_at_once
    test_released.ReleasedDataTest.test_after_a_kill
    test_remote_queues.RemoteQueuesTest.test_replies_find_their_way
    test_replicated_queues.ReplicatedTest.test_a_killed_node_costs_no_message_nor_the_queue
    test_scale.Durability.test_what_was_sent_survives_a_kill_at_once
    test_scale.Kombu46.test_conversation
    test_scale.Scale.test_failed_message_comes_back
    test_sqs.BesideAmqp.test_from_boto3_to_pika
    test_sqs.Boto3.test_messages
    test_stomp.Clients.test_stomp_py_in_every_version
    test_streams.Clients.test_offsets_and_filters_are_exact_after_a_burst
    test_test_broker.Guards.test_serve_has_no_kit
    test_tls.Tls.test_messages_of_all_sizes_go_both_ways)

# These cases run a second time as `lanes.CASE`: behaviour must not depend on io_threads. They
# cover each kind of traffic once, and leave out other clients and settings for the same traffic.
string(JOIN "|" with_lanes
    "^test_pika[.]"
    "^test_scale[.](Scale|Durability)[.]"
    "^test_tls[.](Tls|Sni|Reload|Mutual|RevocationOfChains)[.]"
    "test_a_killed_node_costs_no_message_nor_the_queue$")

# These cases flip a bit. They run a second time as `eio.CASE`, where its block cannot be read.
string(JOIN "|" with_bad_blocks
    "^test_damaged_files[.].*[.]test_(only_its_queue_stops|a_member_of_three)"
    "^test_damaged_member[.](DamagedMember|UnreplicatedStream|DamageWhileRunning)Test[.]"
    "^test_(backup|prometheus_alerts)[.].*[.]test_a_damaged_table"
    "^test_data_directory[.]ForeignFiles[.]test_a_restore_a_join_and_a_repair"
    "^test_disk_space[.]Scratch[.]"
    "^test_verify[.]OneNode[.]test_counts_and_damage")

# Starting an interpreter or a browser costs as much as a short case. So `./dev test-rest` runs
# several cases of a file at a time, as `batch.FILE.N`, and omits the single tests, which have the
# label `batched`.
set(batch_size 8)
# The watchdog limits a whole process, and these files have several long cases.
set(unbatched_files test_cluster_restore test_manual test_released)

set(environment LEVERET=$<TARGET_FILE:leveret>)
set(unknown ${quick})

# integration_case(PREFIX CASE [VARIABLE=VALUE...])
function(integration_case prefix case)
    set(name ${prefix}${case})
    string(REGEX MATCH "^[^.]+" file ${case})
    set(labels integration ${folder_of_${file}})
    if(name IN_LIST quick)
        list(APPEND labels quick)
        list(REMOVE_ITEM unknown ${name})
        set(unknown ${unknown} PARENT_SCOPE)
    elseif(NOT file IN_LIST unbatched_files)
        list(APPEND labels batched)
        set(batched ${batched} ${case} PARENT_SCOPE)
    endif()
    leveret_python_test(integration.${name} ${case}
        LABELS ${labels}
        TARGETS leveret
        ENVIRONMENT ${environment} PYTHONPATH=${here}/helpers:${here}/${folder_of_${file}} ${ARGN})
endfunction()

# integration_cases(PREFIX PATTERN [VARIABLE=VALUE...]): registers the matching cases and their
# batches.
function(integration_cases prefix pattern)
    list(FILTER cases INCLUDE REGEX "${pattern}")
    foreach(case IN LISTS cases)
        integration_case("${prefix}" ${case} ${ARGN})
    endforeach()
    set(unknown ${unknown} PARENT_SCOPE)
    list(TRANSFORM batched REPLACE "[.].*" "" OUTPUT_VARIABLE stems)
    list(REMOVE_DUPLICATES stems)
    foreach(file IN LISTS stems)
        set(members ${batched})
        list(FILTER members INCLUDE REGEX "^${file}[.]")
        list(LENGTH members count)
        math(EXPR last "${count} - 1")
        foreach(first RANGE 0 ${last} ${batch_size})
            list(SUBLIST members ${first} ${batch_size} batch)
            leveret_python_test(batch.${prefix}${file}.${first} "${batch}"
                LABELS batch
                TARGETS leveret
                ENVIRONMENT ${environment} PYTHONPATH=${here}/helpers:${here}/${folder_of_${file}} ${ARGN})
        endforeach()
    endforeach()
endfunction()

integration_cases("" ".")
integration_cases(lanes. "${with_lanes}" LEVERET_SET=io_threads=3)
integration_cases(eio. "${with_bad_blocks}" LEVERET_DAMAGE=eio)
if(unknown)
    message(FATAL_ERROR "the quick set names cases that do not exist: ${unknown}")
endif()

# This is one short round; ./dev soak cluster plays many.
leveret_command_test(integration.cluster_chaos
    COMMAND ./run cluster/cluster_chaos.py --minutes 0 --misfortunes 5 --seed 6
    LABELS cluster integration
    TARGETS leveret
    ENVIRONMENT ${environment})
