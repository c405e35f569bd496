// PageIndex lists the messages of a page in their order. It stays in memory, so it is compact: a
// run of consecutive messages with the same counts takes a few bytes, however long it is.
//
//   run: varint (gap to the previous run, zigzag) << 3 | flags
//        [varint length, flag 1] [varint delivery count, returns << 1 | delivered, flag 2]
//
// A run with flag 4 stands for entries without a seq.
#pragma once

#include "broker/core/queue/consumer.h"

#include <span>
#include <vector>

namespace lvt::broker {

class PageIndex {
public:
    /// An entry with this seq only takes up a position, and its counts are not kept.
    static constexpr storage::Seq kNone = 0;

    explicit PageIndex(std::span<const QueuedMessage> entries);

    /// Returns the entries without their messages.
    std::vector<QueuedMessage> entries() const;

private:
    Bytes runs_;
};

}  // namespace lvt::broker
