// Each table of messages has a property with the range of seqs that it holds of each lane. With
// many queues, every table of level 0 has a little of each, and a read needs only a few of them.
//
// docs/internals/disk-format.md specifies the property.
#pragma once

#include "storage/rocksdb/chunk.h"

#include <rocksdb/table_properties.h>

#include <limits>
#include <memory>
#include <optional>

namespace lvt::storage {

struct LaneSpan {
    Seq first = 0;
    Seq last = std::numeric_limits<Seq>::max();
};

/// Returns the collector that adds the property to each new table.
std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> make_span_collector();

/// Returns nothing if the table has no chunk of the lane with this least key. A table without the
/// property may have any seq.
std::optional<LaneSpan> find_span(const rocksdb::TableProperties& table, ByteView lane_key);

}  // namespace lvt::storage
