// LeaseRecord: which messages of a queue clients of SQS hold, and until when, as the disk knows it.
//
// A lease is two entries of counts whose seqs belong to no message: the message's with a bit above all seqs. Versions that know nothing of leases
// pass over them.
//
//   seq | 1 << 62   the secret of its receipt handle, u64
//   seq | 1 << 63   its end, wall clock in ms, u64
#pragma once

#include "broker/core/message/message_lease.h"
#include "storage/durable_store.h"

#include <array>
#include <map>
#include <vector>

namespace lvt::broker {

class LeaseRecord {
public:
    using Counts = storage::QueueState::Counts;

    /// The message that an entry of counts speaks of.
    static storage::Seq message_of(storage::Seq seq) { return seq & (kSecretBit - 1); }
    static bool is_part(storage::Seq seq) { return seq >= kSecretBit; }
    static std::array<Counts, 2> parts_of(storage::Seq seq, const MessageLease& lease) {
        return {part(seq | kSecretBit, lease.secret), part(seq | kEndBit, lease.until_ms)};
    }

    /// Where is_part().
    void apply(const Counts& part) {
        MessageLease& lease = leases_[message_of(part.seq)];
        const std::uint64_t value =
            std::uint64_t{part.delivery_count} << kHalfBits | part.return_count;
        ((part.seq & kEndBit) != 0 ? lease.until_ms : lease.secret) = value;
    }
    /// These messages are done with.
    void erase(storage::SeqRun run) {
        leases_.erase(leases_.lower_bound(run.first), leases_.lower_bound(run.end()));
    }
    /// Ascending, behind the counts of messages.
    void append_to(std::vector<Counts>& out) const {
        for (const auto& [seq, lease] : leases_) out.push_back(parts_of(seq, lease)[0]);
        for (const auto& [seq, lease] : leases_) out.push_back(parts_of(seq, lease)[1]);
    }

    /// By the message's seq; some of them are over.
    const std::map<storage::Seq, MessageLease>& all() const { return leases_; }
    /// Null: none was ever made.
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
