// StoreCopy copies a running store into a directory that another broker can open.
#pragma once

#include "storage/journal/segment_log.h"
#include "storage/rocksdb/chunk_db.h"

#include <functional>
#include <optional>

namespace lvt::storage {

/// Only one thread may use it. The journal must keep its commits during its lifetime.
class StoreCopy {
public:
    struct Places {
        /// This is the directory of the running store.
        Path data_dir;
        /// The copy goes into this directory, which must be empty, a new volume, or not exist.
        Path target;
    };
    struct Commits {
        Lsn after;
        Lsn whole_up_to;
        Lsn last;
    };
    /// `is_cancelled` is polled often. The destructor removes an unfinished copy.
    StoreCopy(Fs& fs, Places places, std::function<bool()> is_cancelled)
        : fs_(fs), places_(std::move(places)), is_cancelled_(std::move(is_cancelled)) {}
    StoreCopy(const StoreCopy&) = delete;
    StoreCopy& operator=(const StoreCopy&) = delete;
    ~StoreCopy();

    Result<void> begin();
    /// Copies the tables. It must precede add_commits(), so that nothing that is reclaimed
    /// meanwhile is missing.
    Result<void> add_chunks(ChunkDb& db);
    /// Copies the commits in (after, whole_up_to], and the group entries of those up to `last`.
    Result<void> add_commits(SegmentLog& log, Commits commits);
    /// The copy is durable on return.
    Result<void> finish();

    /// If the directory is a copy, returns the last commit that the original node wrote. It fails
    /// with `invalid` if the copy was interrupted.
    static Result<std::optional<Lsn>> copied_up_to(Fs& fs, const Path& data_dir);
    /// Returns true if the directory is a copy whose group entries may hold what its other entries
    /// lack. Every copy is one until mark_salvaged().
    static Result<bool> awaits_salvage(Fs& fs, const Path& data_dir);
    /// Marks the directory as a copy of the commits up to `last`, whose group entries are not needed.
    static Result<void> mark_salvaged(Fs& fs, const Path& data_dir, Lsn last);
    /// Removes the hard links that an interrupted copy of version 0.4.0 or earlier has left.
    static void clean(const Path& data_dir);

private:
    Result<void> copy_file(const Path& from, const Path& to, std::uint64_t bytes_max = UINT64_MAX);
    Result<void> check_cancelled() const;

    Fs& fs_;
    const Places places_;
    const std::function<bool()> is_cancelled_;
    /// This is the last commit of the copy.
    Lsn last_;
    bool begun_ = false;
    bool finished_ = false;
};

}  // namespace lvt::storage
