#include "broker/core/context/disk_credit.h"

#include <algorithm>
#include <bit>

namespace lvt::broker {

namespace {

std::uint64_t less_by(std::uint64_t bytes, std::uint64_t taken) {
    return bytes - std::min(bytes, taken);
}

/// Rounds a figure down, so that it seldom changes.
std::uint64_t reported_figure(std::uint64_t unreserved_bytes) {
    const std::uint64_t bytes = std::min(unreserved_bytes, DiskCredit::kAmpleBytes);
    const std::uint64_t step = std::max<std::uint64_t>(std::bit_floor(bytes) / 16, 1);
    return bytes / step * step;
}

}  // namespace

DiskCredit::DiskCredit(const CommitBuilder& commits, std::uint64_t volume_bytes)
    : commits_(commits), volume_bytes_(volume_bytes) {
    share_out();
}

bool DiskCredit::renew(const Measurement& measurement) {
    const std::uint64_t delivered =
        std::max(delivered_bytes_, less_by(exported_bytes_, measurement.in_transit_bytes));
    bool has_news =
        delivered != delivered_bytes_ || reported_figure(measurement.unreserved_bytes) !=
                                             reported_figure(measurement_.unreserved_bytes);
    for (auto& [node, peer] : peers_) {
        has_news |= peer.measured_bytes != peer.report.delivered_bytes;
        peer.measured_bytes = peer.report.delivered_bytes;
    }
    measurement_ = measurement;
    measured_at_ = commits_.built_disk_bytes();
    sent_bytes_ = 0;
    exported_at_ = exported_bytes_;
    delivered_bytes_ = delivered;
    share_out();
    return has_news;
}

DiskReport DiskCredit::report_for(cluster::NodeId node) const {
    const auto found = peers_.find(node);
    return {
        reported_figure(measurement_.unreserved_bytes),
        delivered_bytes_,
        found == peers_.end() ? 0 : found->second.measured_bytes};
}

void DiskCredit::set_peer(cluster::NodeId node, const DiskReport& report) {
    const auto [found, is_new] = peers_.try_emplace(node);
    DiskReport& known = found->second.report;
    // A node's first figure is later than all that was delivered before the stream began.
    const std::uint64_t covered = is_new ? delivered_bytes_ : known.covered_bytes;
    known = report;
    known.covered_bytes = std::clamp(report.covered_bytes, covered, delivered_bytes_);
    share_out();
}

void DiskCredit::forget_peer(cluster::NodeId node) {
    peers_.erase(node);
    share_out();
}

void DiskCredit::share_out() {
    const std::uint64_t shares = (peers_.size() + 1) * (measurement_.has_replicas ? 2 : 1);
    const auto share_of = [&](std::uint64_t figure, std::uint64_t covered_bytes) {
        return less_by(figure / shares, exported_at_ - covered_bytes);
    };
    results_bytes_ = std::min(volume_bytes_ / 64, std::uint64_t{16} << 20) / shares;
    // What is in transit may come back to this node as a follower.
    least_bytes_ = own_bytes_ = share_of(measurement_.unreserved_bytes, delivered_bytes_);
    for (auto& [node, peer] : peers_) {
        const DiskReport& report = peer.report;
        peer.granted_bytes = report.unreserved_bytes < kAmpleBytes
                                 ? share_of(report.unreserved_bytes, report.covered_bytes)
                                 : UINT64_MAX;
        least_bytes_ = std::min(least_bytes_, peer.granted_bytes);
    }
}

bool DiskCredit::fits_at(cluster::NodeId node, std::uint64_t bytes) const {
    const auto found = peers_.find(node);
    return found == peers_.end() || fits_in(found->second.granted_bytes, bytes, DiskUse::copy);
}

bool DiskCredit::fits(
    const QueueEntry& target, const Message& copy, std::uint64_t others_bytes) const {
    // A message that is not stored asks for space only when it is paged out.
    if (!target.persistent || !(copy.persistent() || stores_all(target))) return true;
    const std::uint64_t bytes = copy.charge() + others_bytes;
    if (!target.shard) return target.here ? fits_here(bytes) : fits_at(target.home, bytes);
    return (!target.record() || fits_here(bytes)) &&
           std::ranges::all_of(target.shard->members, [&](const ShardPlace::Member& member) {
               return fits_at(member.id, bytes);
           });
}

const QueueEntry* DiskCredit::find_lacking(const Route& route, const Message& copy) const {
    for (const Queue* const target : route.queues)
        if (!fits(target->entry, copy)) return &target->entry;
    for (const QueueEntry* const target : route.elsewhere)
        if (!fits(*target, copy)) return target;
    return nullptr;
}

}  // namespace lvt::broker
