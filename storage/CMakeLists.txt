# Everything but RocksDB: what an in-memory broker and a simulation need.
leveret_library(leveret_storage
    SOURCES
        bad_blocks.cc
        crc32c.cc
        descriptors.cc
        durable_file.cc
        file_copy.cc
        live_index.cc
        owned_entries.cc
        posix_fs.cc
        record.cc
        store_options.cc
        journal/block_file.cc
        journal/commit_outline.cc
        journal/end_mark.cc
        journal/journal.cc
        journal/journal_index.cc
        journal/journal_reader.cc
        journal/outline_feed.cc
        journal/segment.cc
        journal/segment_log.cc
        journal/segment_log_open.cc
        journal/segment_log_read.cc
        journal/segment_log_repair.cc
        rocksdb/chunk.cc
        rocksdb/state_codec.cc
        scratch/free_space.cc
        scratch/scratch.cc
        store/ballast.cc
        store/large_commits.cc
        store/memory_store.cc
    LIBRARIES leveret_protocol Threads::Threads)

leveret_library(leveret_rocks_store
    SOURCES
        rocksdb/chunk_db.cc
        rocksdb/compression_choice.cc
        rocksdb/disk_files.cc
        rocksdb/live_filter.cc
        rocksdb/patient_files.cc
        rocksdb/process_exit.cc
        rocksdb/table_check.cc
        rocksdb/table_repair.cc
        rocksdb/lane_spans.cc
        rocksdb/table_sweeper.cc
        store/cold_reader.cc
        store/cold_store.cc
        store/disk_ledger.cc
        store/reclaimer.cc
        store/retirement.cc
        store/retirer.cc
        store/rocks_store.cc
        store/store_checker.cc
        store/store_context.cc
        store/store_copier.cc
        store/store_copy.cc
        store/store_reader.cc
    LIBRARIES leveret_storage)
target_include_directories(leveret_rocks_store SYSTEM PRIVATE ${ROCKSDB_INCLUDE_DIR})
target_link_libraries(leveret_rocks_store PRIVATE ${ROCKSDB_LIBRARY})
