// LeaseRecord: the committed leases of SQS clients on the messages of a queue.
//
// A lease is stored as two entries of counts. Their seq is that of the message with a high bit set,
// so it belongs to no message, and versions without leases ignore it.
//
//   seq | 1 << 62   the secret of its receipt handle, u64
//   seq | 1 << 63   its end, wall clock in ms, u64
//
// An end from 1 to 4 marks a dead letter that waits for its target, and gives its reason. Earlier
// versions see a lease that has ended.
#pragma once

#include "broker/core/message/message_lease.h"
#include "storage/durable_store.h"

#include <array>
#include <map>
#include <vector>

namespace lvt::broker {

/// Removes the entries of these seqs.
template <class Value>
void erase_run(std::map<storage::Seq, Value>& entries, storage::SeqRun run) {
    auto at = entries.lower_bound(run.first);
    while (at != entries.end() && at->first < run.end()) at = entries.erase(at);
}

class LeaseRecord {
public:
    using Counts = storage::QueueState::Counts;

    /// Returns the seq of the message that an entry of counts refers to.
    static storage::Seq message_of(storage::Seq seq) { return seq & (kSecretBit - 1); }
    static bool is_part(storage::Seq seq) { return seq >= kSecretBit; }
    static std::array<Counts, 2> parts_of(storage::Seq seq, const MessageLease& lease) {
        return {part(seq | kSecretBit, lease.secret), part(seq | kEndBit, lease.until_ms)};
    }

    static constexpr std::uint64_t kDeadLetterMarks = 4;
    static bool is_dead_letter(const MessageLease& lease) {
        return lease.until_ms >= 1 && lease.until_ms <= kDeadLetterMarks;
    }

    /// Requires is_part().
    void apply(const Counts& part) {
        MessageLease& lease = leases_[message_of(part.seq)];
        const std::uint64_t value =
            std::uint64_t{part.delivery_count} << kHalfBits | part.return_count;
        ((part.seq & kEndBit) != 0 ? lease.until_ms : lease.secret) = value;
    }
    /// Removes the leases of settled messages.
    void erase(storage::SeqRun run) { erase_run(leases_, run); }
    /// Appends the parts in ascending order. They must follow the counts of messages.
    void append_to(std::vector<Counts>& out) const {
        for (const auto& [seq, lease] : leases_) out.push_back(parts_of(seq, lease)[0]);
        for (const auto& [seq, lease] : leases_) out.push_back(parts_of(seq, lease)[1]);
    }

    /// Returns the leases by the seq of their message. Some may have ended.
    const std::map<storage::Seq, MessageLease>& all() const { return leases_; }
    /// Returns null if the message has never been leased.
    const MessageLease* find(storage::Seq seq) const {
        const auto found = leases_.find(seq);
        return found == leases_.end() ? nullptr : &found->second;
    }

private:
    static constexpr storage::Seq kSecretBit = storage::Seq{1} << 62;
    static constexpr storage::Seq kEndBit = storage::Seq{1} << 63;
    static constexpr int kHalfBits = 32;

    static Counts part(storage::Seq seq, std::uint64_t value) {
        return {
            seq, static_cast<std::uint32_t>(value >> kHalfBits), static_cast<std::uint32_t>(value)};
    }

    std::map<storage::Seq, MessageLease> leases_;
};

}  // namespace lvt::broker
