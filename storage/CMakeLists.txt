# Everything but RocksDB: what an in-memory broker and a simulation need.
leveret_library(leveret_storage
    SOURCES
        ballast.cc
        block_file.cc
        chunk.cc
        commit_outline.cc
        crc32c.cc
        descriptors.cc
        durable_file.cc
        end_mark.cc
        journal.cc
        journal_index.cc
        journal_reader.cc
        large_commits.cc
        live_index.cc
        memory_store.cc
        outline_feed.cc
        owned_entries.cc
        posix_fs.cc
        record.cc
        scratch.cc
        segment.cc
        segment_log.cc
        segment_log_open.cc
        segment_log_read.cc
        segment_log_repair.cc
        state_codec.cc
        store_options.cc
    LIBRARIES leveret_protocol Threads::Threads)

leveret_library(leveret_rocks_store
    SOURCES
        chunk_db.cc
        cold_reader.cc
        cold_store.cc
        compression_choice.cc
        disk_ledger.cc
        process_exit.cc
        live_filter.cc
        patient_files.cc
        reclaimer.cc
        retirement.cc
        retirer.cc
        rocks_store.cc
        store_checker.cc
        store_context.cc
        store_copier.cc
        store_copy.cc
        store_reader.cc
        table_check.cc
        table_repair.cc
        table_sweeper.cc
    LIBRARIES leveret_storage)
target_include_directories(leveret_rocks_store SYSTEM PRIVATE ${ROCKSDB_INCLUDE_DIR})
target_link_libraries(leveret_rocks_store PRIVATE ${ROCKSDB_LIBRARY})
