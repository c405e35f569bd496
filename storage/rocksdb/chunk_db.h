// RocksDB as the store uses it: four key spaces, no write-ahead log, one atomic flush, a filter that drops what is dead.
//
// The only header about RocksDB, and none of RocksDB's is in it. Any thread, but for one writer at a time.
#pragma once

#include "protocol/base/log_sink.h"
#include "storage/fs.h"
#include "storage/live_index.h"
#include "storage/rocksdb/chunk.h"
#include "storage/store_options.h"

#include <functional>
#include <memory>
#include <optional>

namespace rocksdb {
class FileSystem;
}

namespace lvt::storage {

class ChunkDb {
public:
    enum class Space { meta, state, messages, bodies };

    struct Options {
        Path dir;
        std::uint64_t memtable_bytes = 64ull << 20;
        std::uint64_t cache_bytes = 32ull << 20;
        /// A larger manifest is replaced by one that lists only the current tables. Those of about
        /// a terabyte fit into this size.
        std::uint64_t manifest_bytes_max = std::uint64_t{4} << 20;
        /// 0 = all.
        int open_tables_max = 0;
        /// Whether it may compact when it sees fit, and not only by compact().
        bool compacts_itself = true;
        /// It opens although tables are missing or unreadable. Only repair() may follow.
        bool tolerates_damage = false;
        /// RocksDB deletes all tables that a damaged manifest lacks. With this, they stay until
        /// delete_kept_files().
        bool keeps_files = false;
        /// Where it works on another file system than the machine's: a test's.
        std::shared_ptr<rocksdb::FileSystem> file_system;
        /// Returns the space that is left for the tables that a sweep() of this kind writes.
        std::function<std::uint64_t(bool is_thorough)> free_bytes = [](bool) { return UINT64_MAX; };
        /// Must outlive it.
        LogSink* log = nullptr;
        /// Reports a background failure, on RocksDB's threads. `no_space` and `corrupt` mean that a
        /// compaction failed and the database still works. Every other kind is final.
        std::function<void(Error)> on_error;
        /// What has to be written finds no room. Answers when `try_again` has found some, or false where the store stops. Likewise.
        std::function<bool(const std::string& refusal, const std::function<bool()>& try_again)>
            wait_for_room;
    };

    /// What is written at once.
    class Batch {
    public:
        struct Operation {
            Space space;
            Bytes key;
            /// Nothing: the key is erased.
            std::optional<Bytes> value;
        };

        void put(Space space, Bytes key, Bytes value) {
            size_ += key.size() + value.size();
            operations_.push_back({space, std::move(key), std::move(value)});
        }
        void erase(Space space, Bytes key) {
            operations_.push_back({space, std::move(key), std::nullopt});
        }
        /// Of keys and values.
        std::size_t size() const { return size_; }
        const std::vector<Operation>& operations() const { return operations_; }

    private:
        std::vector<Operation> operations_;
        std::size_t size_ = 0;
    };

    /// Walks over keys in [lower, upper); an empty `upper` is no bound. Sees the moment in which it was made.
    class Cursor {
    public:
        virtual ~Cursor() = default;
        virtual void seek(ByteView key) = 0;
        /// To the last key that is not above `key`.
        virtual void seek_back(ByteView key) = 0;
        virtual void next() = 0;
        virtual bool valid() const = 0;
        /// Valid until the next move.
        virtual ByteView key() const = 0;
        virtual ByteView value() const = 0;
        /// Why it is not valid, if it is not only the end.
        virtual Result<void> status() const = 0;
    };

    /// A cursor over a part of a lane.
    struct LaneScan {
        std::unique_ptr<Cursor> cursor;
        /// The cursor has no chunk that begins here or later. This is empty if it has them all.
        std::optional<Seq> end;
    };

    /// These are names in the database's directory.
    struct Files {
        std::vector<std::string> tables;
        std::string manifest;
        /// The manifest keeps growing, and only this much of it describes `tables`.
        std::uint64_t manifest_bytes = 0;
    };

    /// Whether there is one to open.
    static Result<bool> exists(Fs& fs, const Path& dir);
    /// Opens it, or makes an empty one.
    static Result<std::unique_ptr<ChunkDb>> open(Options options);

    virtual ~ChunkDb() = default;

    /// Into memory; all of it or nothing. Durable after flush(). Both wait for room on a full disk.
    virtual Result<void> write(const Batch& batch) = 0;
    virtual Result<void> flush() = 0;
    virtual void delete_kept_files() = 0;
    virtual Result<std::optional<Bytes>> get(Space space, ByteView key) = 0;
    virtual std::unique_ptr<Cursor> scan(Space space, Bytes lower, Bytes upper) = 0;
    /// Opens only the next few tables that have messages of the lane from `from` on. The cursor may
    /// lack any chunk that ends before `from`.
    virtual LaneScan scan_lane(QueueUid queue, LaneKey lane, Seq from) = 0;
    /// Returns a number that rises with every write and every change of the tables. While it stays
    /// the same, an older cursor sees what a new one would, and keeps no deleted table on disk.
    virtual std::uint64_t version() = 0;

    /// What flushes and compactions that begin from now on may drop: what this, which is durable, knows to be dead. They drop nothing
    /// before the first call.
    virtual void set_live(std::shared_ptr<const LiveIndex> live) = 0;
    /// About how much the range has on the disk; an empty `upper` is no bound, here and below.
    virtual std::uint64_t bytes(Space space, ByteView lower, ByteView upper) = 0;
    /// Returns the memory of the memtables and the block cache. It waits for no I/O.
    virtual std::uint64_t memory_bytes() const = 0;
    /// Rewrites the range without what is dead; may take long. `no_space` where it does not fit.
    virtual Result<void> compact(Space space, ByteView lower, ByteView upper) = 0;
    /// Rewrites the tables of which a large share is dead (table_sweeper.h), which may take long.
    /// Returns false if some were busy, and `no_space` or `corrupt` at the first one that fails.
    /// A thorough sweep rewrites a table for any dead share.
    virtual Result<bool> sweep(bool is_thorough) = 0;
    /// As Options::compacts_itself, from now on. Any thread; costs something only where it is a change.
    virtual void let_compact_itself(bool allowed) = 0;
    /// Calls `use` with the files that hold all that is flushed, and deletes none until it returns.
    /// It writes nothing, and does not wait for a flush.
    virtual Result<void> with_files(const std::function<Result<void>(const Files&)>& use) = 0;
    /// Returns the files of all tables.
    virtual std::vector<Path> tables() = 0;
    /// Drops the damaged blocks of messages and bodies, and keeps the rest. It may take long.
    /// Returns `corrupt` if a table of the other key spaces is damaged.
    virtual Result<void> repair() = 0;
    /// Flushes and compactions that run are given up; for a quick stop.
    virtual void stop_background() = 0;
};

}  // namespace lvt::storage
