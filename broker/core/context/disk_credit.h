// DiskCredit is the core's view of the disk ledgers of all nodes (storage::DiskLedger). Every new
// copy of a body asks it before the core accepts that copy, so a removal never waits for space.
//
// Each measurement grants what is unreserved. All that goes into a commit afterwards is charged.
// The last of the space goes to the writers that free the most:
//
//   unreserved:  0 | results of workers | copies | disk alarm ends | publishes ...
#pragma once

#include "broker/core/commit/commit_builder.h"

#include <map>

namespace lvt::broker {

enum class DiskUse : std::uint8_t {
    /// This is any new message, such as a dead letter. A publish also waits for a disk alarm.
    copy,
    /// A worker publishes it, and can acknowledge its job only afterwards.
    result,
};

class DiskCredit {
public:
    /// Larger figures are of no interest to other nodes.
    static constexpr std::uint64_t kAmpleBytes = std::uint64_t{4} << 30;

    /// `commits` must outlive it. There is no limit until the first measurement.
    DiskCredit(const CommitBuilder& commits, std::uint64_t volume_bytes);

    /// Takes a measurement, which must cover all commits that have been built.
    void renew(std::uint64_t unreserved_bytes);
    void set_peer(cluster::NodeId node, std::uint64_t unreserved_bytes);
    /// Returns this node's last measurement, rounded down so that it seldom changes.
    std::uint64_t reported_bytes() const;

    /// Returns true if every node has the space.
    bool fits(std::uint64_t bytes, DiskUse use = DiskUse::copy) const {
        return fits_in(least_bytes_, bytes, use);
    }
    /// Returns true if this node has the space.
    bool fits_here(std::uint64_t bytes) const { return fits_in(own_bytes_, bytes, DiskUse::copy); }
    /// Returns true if the nodes that would store the message for this queue have the space.
    /// The caller is about to add `others_bytes` too.
    bool fits(const QueueEntry& target, const Message& copy, std::uint64_t others_bytes = 0) const;
    /// Returns a target for which the copy does not fit, or null.
    const QueueEntry* find_lacking(const Route& route, const Message& copy) const;
    /// Charges what goes into none of this node's commits, but to another node or the scratch file.
    void charge_sent(std::uint64_t bytes) { sent_bytes_ += bytes; }

private:
    bool fits_in(std::uint64_t granted, std::uint64_t bytes, DiskUse use) const {
        const std::uint64_t spent = commits_.disk_bytes() - measured_at_ + sent_bytes_;
        return spent + bytes + (use == DiskUse::copy ? results_bytes_ : 0) <= granted;
    }
    bool fits_at(cluster::NodeId node, std::uint64_t bytes) const;
    void find_least();

    const CommitBuilder& commits_;
    /// Only results may use this much.
    const std::uint64_t results_bytes_;
    std::uint64_t own_bytes_ = UINT64_MAX;
    std::map<cluster::NodeId, std::uint64_t> peer_bytes_;
    std::uint64_t least_bytes_ = UINT64_MAX;
    /// The last measurement covers this much of CommitBuilder::disk_bytes().
    std::uint64_t measured_at_ = 0;
    std::uint64_t sent_bytes_ = 0;
};

}  // namespace lvt::broker
