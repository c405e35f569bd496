leveret_library(leveret_storage_testing
    SOURCES
        faulty_fs.cc
        piece_collector.cc
        store_model.cc
    LIBRARIES leveret_storage GTest::gtest)

leveret_test(storage_test
    SOURCES
        block_file_test.cc
        crc32c_test.cc
        durable_file_test.cc
        journal_index_test.cc
        journal_reader_test.cc
        large_commits_test.cc
        memory_store_test.cc
        owned_entries_test.cc
        record_test.cc
        scratch_test.cc
        segment_disk_test.cc
        segment_log_test.cc
        segment_repair_test.cc
        state_codec_test.cc
    LIBRARIES leveret_storage_testing)

leveret_library(leveret_rocks_testing
    SOURCES
        rocks_files.cc
        rocks_life.cc
    LIBRARIES leveret_rocks_store leveret_storage_testing)
target_include_directories(leveret_rocks_testing SYSTEM PRIVATE ${ROCKSDB_INCLUDE_DIR})
target_link_libraries(leveret_rocks_testing PRIVATE ${ROCKSDB_LIBRARY})

# This replaces calls of libc, so it must be linked whole.
add_library(leveret_bad_blocks OBJECT bad_blocks.c)
target_compile_features(leveret_bad_blocks PRIVATE c_std_23)

leveret_test(rocks_store_test
    SOURCES
        bad_blocks_test.cc
        chunk_db_test.cc
        rocks_crash_test.cc
        rocks_store_test.cc
        store_damage_test.cc
        table_sweeper_test.cc
    LIBRARIES leveret_rocks_testing leveret_bad_blocks
    LABELS rocksdb
    SEEDED
        RocksCrash.NothingDurableIsLostHoweverALifeEnds
        StoreDamage.NoFaultChangesOrSilentlyLosesAMessage)

leveret_test(journal_test
    SOURCES
        journal_test.cc
    LIBRARIES leveret_storage_testing
    LABELS concurrent)

add_executable(storage_kill_writer kill_writer.cc)
target_link_libraries(storage_kill_writer PRIVATE leveret_rocks_testing leveret_warnings)
leveret_test(storage_kill_test
    SOURCES
        kill_test.cc
    LIBRARIES leveret_rocks_testing
    LABELS rocksdb)
target_compile_definitions(
    storage_kill_test PRIVATE "KILL_WRITER=\"$<TARGET_FILE:storage_kill_writer>\"")
add_dependencies(storage_kill_test storage_kill_writer)
