// ColdMessages: the part of a queue that is on disk only, as it was counted. What an earlier process left may have been counted by estimate: then
// it is known only when all of it was read.
#pragma once

#include "broker/core/queue/consumer.h"

#include <cstdint>

namespace lvt::broker {

/// The part of the queue that is on disk only: `count` messages with seqs in [from, to).
struct ColdRange {
    storage::Seq from = 0;
    storage::Seq to = 0;
    std::uint64_t count = 0;
    /// By Message::charge(); after a restart about so many.
    std::uint64_t bytes = 0;
    std::uint64_t body_bytes = 0;

    bool active() const { return from < to; }
};

/// How much more was found than had been counted; negative: less.
struct Recount {
    std::int64_t messages = 0;
    std::int64_t bytes = 0;
    std::int64_t body_bytes = 0;
};

class ColdMessages {
public:
    const ColdRange& range() const { return range_; }
    bool active() const { return range_.active(); }
    /// All of it was counted.
    bool exact() const { return left_.exact; }
    /// Of these it is only believed that they are there.
    std::uint64_t unsure_count() const { return left_.exact ? 0 : left_.count; }
    std::uint64_t unsure_body_bytes() const { return left_.exact ? 0 : left_.body_bytes; }

    /// An earlier process left it. `exact` false: count and octets are no more than an estimate.
    void set(const ColdRange& range, bool exact);
    /// One more, at its end.
    void add(const QueuedMessage& entry);
    void add(const ColdRange& more);
    /// One that was read, from its front. `recount` hears of what had not been counted.
    void take(const QueuedMessage& entry, Recount& recount);
    /// Undoes take() for a message whose seq is still within the range.
    void put_back(const QueuedMessage& entry);
    /// One is settled unread. Its octets count until pass() misses them. False where it was not counted.
    bool drop(storage::Seq seq);
    /// Everything below was read: what was counted and did not come is not there.
    void pass(storage::Seq covered, Recount& recount);
    void clear();

private:
    void write_off(
        std::uint64_t count, std::uint64_t bytes, std::uint64_t body_bytes, Recount& recount);

    ColdRange range_;
    /// The part of it that an earlier process left: what is below `end`.
    struct Left {
        storage::Seq end = 0;
        bool exact = true;
        std::uint64_t count = 0;
        std::uint64_t bytes = 0;
        std::uint64_t body_bytes = 0;
    } left_;
};

}  // namespace lvt::broker
