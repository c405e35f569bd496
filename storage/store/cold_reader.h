// Answers reads of what was retired.
#pragma once

#include "storage/journal/journal_reader.h"
#include "storage/store/retirement.h"

namespace lvt::storage {

/// Messages of all lanes of the queue in [from, to), merged by seq, without those that `live` knows to be dead. A message whose
/// content is missing has an empty one. Returns `corrupt` if a table is damaged.
Result<ColdBatch> read_cold(
    ChunkDb& db, const StoredLanes& lanes, const ColdRead& read, const NewestLive& live);

}  // namespace lvt::storage
