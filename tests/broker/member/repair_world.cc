#include "tests/broker/member/repair_world.h"

#include "cluster/node/lineage.h"
#include "tests/broker/member/repair_node.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>

namespace lvt::broker::repair {
namespace {

bool has_message(const MemberDisk& disk, NodeId shard, const Bytes& message) {
    const auto replica = disk.replicas.find(shard);
    return replica != disk.replicas.end() &&
           std::ranges::count(replica->second.messages, message) > 0;
}

}  // namespace

std::uint64_t MemberDisk::bytes() const {
    std::uint64_t messages = 0;
    for (const auto& [shard, replica] : replicas) messages += replica.messages.size();
    return messages * kMessageBytes;
}

void World::send(const Machine& from, std::uint64_t port, std::function<void(Node&)> arrive) {
    Machine& to = machines.at(port - 1);
    if (to.node) to.inbox.emplace(now_ms + from.latency_ms, std::move(arrive));
}

Node* World::find(NodeId id) const {
    const auto found = std::ranges::find(machines, id, &Machine::id);
    return found == machines.end() ? nullptr : found->node.get();
}

void World::note(const Machine& machine, std::string_view text) {
    history_ += fmt::format("\n{} ms, machine {}: {}", now_ms, machine.port, text);
}

void World::expect(bool holds, const Machine& machine, std::string_view rule) {
    if (holds || std::exchange(has_failed, true)) return;
    note(machine, "FAILS");
    for (const Machine& one : machines)
        if (one.node) note(one, to_text(one.id()) + " is " + one.node->describe());
    ADD_FAILURE() << "violated: " << rule << history_;
}

void World::check_applied(const Machine& machine, NodeId group, const GroupDisk& disk) {
    const auto first = digests.try_emplace({group, disk.applied}, disk.digest).first;
    expect(first->second == disk.digest, machine, "A: all members apply the same history");
}

void World::check_complete(const Machine& machine, NodeId shard) {
    for (const Bytes& message : confirmed[shard])
        expect(
            has_message(machine.disk.member, shard, message),
            machine,
            "A: a replica has all confirmed messages");
}

void World::check_voters(const Machine& machine, const cluster::Configuration& configuration) {
    for (const cluster::Peer& founder : charter.founders) {
        const auto votes = std::ranges::count_if(configuration.members(), [&](const auto& one) {
            return one.role == cluster::Role::voter && cluster::is_same_node(one.id, founder.id);
        });
        expect(votes <= 1, machine, "B: a machine has one vote");
        expect(
            votes > 0 || machines.at(founder.port - 1).is_hit,
            machine,
            "B: an intact machine keeps its vote");
    }
}

std::size_t World::count_copies(NodeId shard, const Bytes& message, const SetAsideDisk& but) const {
    return static_cast<std::size_t>(std::ranges::count_if(machines, [&](const Machine& one) {
        return has_message(one.disk.member, shard, message) ||
               std::ranges::any_of(one.disk.set_aside, [&](const SetAsideDisk& old) {
                   return &old != &but && has_message(old.member, shard, message);
               });
    }));
}

void World::check_deletion(const Machine& machine, const SetAsideDisk& old) {
    // The machine cannot know of a fault that has just destroyed another copy.
    const std::size_t needed = std::ranges::count_if(machines, &Machine::is_hit) > 1 ? 1 : 2;
    for (const auto& [shard, replica] : old.member.replicas) {
        for (const Bytes& message : replica.messages)
            expect(
                !confirmed[shard].contains(message) || count_copies(shard, message, old) >= needed,
                machine,
                "B: a majority has the messages of the data that is deleted");
    }
}

}  // namespace lvt::broker::repair
