#include "broker/core/context/disk_credit.h"

#include <algorithm>
#include <bit>

namespace lvt::broker {

DiskCredit::DiskCredit(const CommitBuilder& commits, std::uint64_t volume_bytes)
    : commits_(commits), results_bytes_(std::min(volume_bytes / 64, std::uint64_t{16} << 20)) {}

void DiskCredit::renew(std::uint64_t unreserved_bytes) {
    own_bytes_ = unreserved_bytes;
    measured_at_ = commits_.built_disk_bytes();
    sent_bytes_ = 0;
    find_least();
}

void DiskCredit::set_peer(cluster::NodeId node, std::uint64_t unreserved_bytes) {
    peer_bytes_[node] = unreserved_bytes < kAmpleBytes ? unreserved_bytes : UINT64_MAX;
    find_least();
}

void DiskCredit::find_least() {
    least_bytes_ = own_bytes_;
    for (const auto& [node, bytes] : peer_bytes_) least_bytes_ = std::min(least_bytes_, bytes);
}

std::uint64_t DiskCredit::reported_bytes() const {
    const std::uint64_t bytes = std::min(own_bytes_, kAmpleBytes);
    const std::uint64_t step = std::max<std::uint64_t>(std::bit_floor(bytes) / 16, 1);
    return bytes / step * step;
}

bool DiskCredit::fits_at(cluster::NodeId node, std::uint64_t bytes) const {
    const auto found = peer_bytes_.find(node);
    return found == peer_bytes_.end() || fits_in(found->second, bytes, DiskUse::copy);
}

bool DiskCredit::fits(
    const QueueEntry& target, const Message& copy, std::uint64_t others_bytes) const {
    // A message that is not stored asks for space only when it is paged out.
    if (!target.persistent || !(copy.persistent() || stores_all(target))) return true;
    const std::uint64_t bytes = copy.charge() + others_bytes;
    if (!target.shard) return target.here ? fits_here(bytes) : fits_at(target.home, bytes);
    // A replica has the message in its shard's log too, until the journal is retired. Its last
    // measurement may lack the messages that are on their way.
    const std::uint64_t needed = 2 * (bytes + commits_.unsynced_bytes());
    return (!target.record() || fits_here(needed)) &&
           std::ranges::all_of(target.shard->members, [&](const ShardPlace::Member& member) {
               return fits_at(member.id, needed);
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
