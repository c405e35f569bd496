// ColdReader answers reads of the messages that have been retired.
//
// Opening a cursor costs a look at every table of level 0. So a read leaves its cursors open, and
// the read that continues it takes them over.
#pragma once

#include "storage/journal/journal_reader.h"
#include "storage/store/retirement.h"

#include <memory>
#include <vector>

namespace lvt::storage {

/// One thread at a time may use it, always with the same database. It must be destroyed or closed
/// before that database.
class ColdReader {
public:
    ColdReader();
    ~ColdReader();

    /// Returns the messages of all lanes of the queue in [from, to), merged by seq, without those
    /// that `live` knows to be dead. A message whose content is missing has an empty one. Returns
    /// `corrupt` if a table is damaged.
    Result<ColdBatch> read(
        ChunkDb& db, const StoredLanes& lanes, const ColdRead& read, const NewestLive& live);

    /// Open cursors keep their tables on disk, so the caller must soon call one of the next two.
    bool has_cursors() const { return !scans_.empty(); }
    void close_cursors();
    /// Closes the cursors if the database has changed since they were opened.
    void close_outdated_cursors(ChunkDb& db);

private:
    class Scan;

    /// The scans that can be continued, with the latest one last.
    std::vector<std::unique_ptr<Scan>> scans_;
    /// This is the ChunkDb::version() that they see.
    std::uint64_t version_ = 0;
};

}  // namespace lvt::storage
