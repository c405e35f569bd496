// DiskCredit is the core's view of the disk ledgers of all nodes (storage::DiskLedger). Every new
// copy of a body asks it before the core accepts that copy, so a removal never waits for space.
//
// Each measurement grants what is unreserved. All that goes into a commit afterwards is charged.
// The last of the space goes to the writers that free the most:
//
//   unreserved:  0 | results of workers | copies | disk alarm ends | publishes ...
//
// In a cluster, each node may spend an equal share of every node's figure. What it has other nodes
// store stays charged to them until they report a figure that they have measured afterwards.
#pragma once

#include "broker/core/commit/commit_builder.h"
#include "broker/core/peer/peer_item.h"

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

    struct Measurement {
        /// It must cover all commits that have been built.
        std::uint64_t unreserved_bytes = 0;
        /// This much of what is charged to other nodes may not have reached them.
        std::uint64_t in_transit_bytes = 0;
        /// A replica writes each message twice.
        bool has_replicas = false;
    };

    /// Returns true if the other nodes need a new report.
    bool renew(const Measurement& measurement);
    DiskReport report_for(cluster::NodeId node) const;
    void set_peer(cluster::NodeId node, const DiskReport& report);
    void forget_peer(cluster::NodeId node);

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
    /// Charges what goes to the scratch file.
    void charge_page(std::uint64_t bytes) { sent_bytes_ += bytes; }
    /// Charges what this node sends to another one, which stores it.
    void charge_sent(std::uint64_t bytes) {
        sent_bytes_ += bytes;
        exported_bytes_ += bytes;
    }
    /// Charges to the other nodes what goes from this node's commits into the logs of its shards.
    void charge_replicated(std::uint64_t bytes) { exported_bytes_ += bytes; }

private:
    struct Peer {
        DiskReport report;
        /// This was `report.delivered_bytes` at this node's last measurement.
        std::uint64_t measured_bytes = 0;
        /// This node may spend this much there, counted from its own last measurement.
        std::uint64_t granted_bytes = UINT64_MAX;
    };

    bool fits_in(std::uint64_t granted, std::uint64_t bytes, DiskUse use) const {
        const std::uint64_t spent = commits_.disk_bytes() - measured_at_ + sent_bytes_;
        return spent + bytes + (use == DiskUse::copy ? results_bytes_ : 0) <= granted;
    }
    bool fits_at(cluster::NodeId node, std::uint64_t bytes) const;
    /// Divides the figures of all nodes.
    void share_out();

    const CommitBuilder& commits_;
    const std::uint64_t volume_bytes_;
    Measurement measurement_{UINT64_MAX};
    std::map<cluster::NodeId, Peer> peers_;
    /// Only results may use this much.
    std::uint64_t results_bytes_ = 0;
    std::uint64_t own_bytes_ = UINT64_MAX;
    std::uint64_t least_bytes_ = UINT64_MAX;
    /// The last measurement covers this much of CommitBuilder::disk_bytes().
    std::uint64_t measured_at_ = 0;
    std::uint64_t sent_bytes_ = 0;
    // These count all that was charged to other nodes since the start: up to now, up to the last
    // measurement, and as far as it had arrived by then.
    std::uint64_t exported_bytes_ = 0;
    std::uint64_t exported_at_ = 0;
    std::uint64_t delivered_bytes_ = 0;
};

}  // namespace lvt::broker
