// What a simulated node does for its RepairProcess.
#include "tests/broker/member/repair_node.h"

#include <algorithm>

namespace lvt::broker::repair {
namespace {

/// Reading the old data takes up to this long.
constexpr std::uint64_t kJobMsMax = 1000;
constexpr std::uint64_t kForgetTimeoutMs = 5000;

}  // namespace

std::vector<NodeId> Node::others() const {
    std::vector<NodeId> members = membership_->members();
    std::erase(members, self_);
    return members;
}

std::vector<PeerFacts> Node::peers() const {
    std::vector<PeerFacts> found;
    for (const NodeId id : others()) {
        const bool votes = membership_->configuration().role_of(id) == cluster::Role::voter;
        found.push_back({id, formation_->peers().is_heard(id), votes, std::nullopt});
        if (facts_.contains(id)) found.back().facts = facts_.at(id);
    }
    return found;
}

std::uint64_t Node::used_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [shard, replica] : replicas_) bytes += replica.messages * kMessageBytes;
    for (const SetAsideDisk& old : machine_.disk.set_aside) bytes += old.member.bytes();
    return bytes;
}

bool Node::has_disk_alarm() const { return used_bytes() > machine_.capacity_bytes; }

std::optional<std::uint64_t> Node::free_bytes(const Path&) const {
    return machine_.capacity_bytes - std::min(machine_.capacity_bytes, used_bytes());
}

bool Node::is_copying() const {
    return std::ranges::any_of(shard_status(), &ShardStatus::is_behind);
}

void Node::forget(NodeId member, Done done) {
    departures_.ask(
        world_.now_ms, member, kForgetTimeoutMs, [done = std::move(done)](cluster::Departed) {
            done();
        });
}

SetAsideDisk& Node::old_data(const Path& directory) {
    return *std::ranges::find(machine_.disk.set_aside, directory, [](const SetAsideDisk& old) {
        return old.data.directory;
    });
}

void Node::rescue(const Path& directory, const std::vector<const QueueEntry*>&, JobDone done) {
    after(world_.below(kJobMsMax), [this, directory, done = std::move(done)] {
        if (old_data(directory).member.has_local_messages) disk_.has_local_messages = true;
        ++disk_.commits;
        done({.succeeded = true});
    });
}

void Node::rescue_delayed(const Path& directory, JobDone done) {
    after(world_.below(kJobMsMax), [this, directory, done = std::move(done)] {
        old_data(directory).data.disposable = true;
        done({.succeeded = true});
    });
}

void Node::discard_messages(const Path& directory, JobDone done) {
    SetAsideDisk& old = old_data(directory);
    world_.check_deletion(machine_, old);
    old.member = {};
    after(world_.below(kJobMsMax), [done = std::move(done)] { done({.succeeded = true}); });
}

void Node::delete_directory(const Path& directory) {
    log(LogLevel::info, "deletes {}", directory.string());
    world_.check_deletion(machine_, old_data(directory));
    std::erase_if(machine_.disk.set_aside, [&](const SetAsideDisk& old) {
        return old.data.directory == directory;
    });
}

void Node::mark_as_kept(const Path& directory) { old_data(directory).data.kept = true; }

void Node::clear_incomplete(const Path& directory) { old_data(directory).data.incomplete = false; }

}  // namespace lvt::broker::repair
