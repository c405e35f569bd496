// The machines, disks and network of the repair simulation, and the rules that it checks on the way.
#pragma once

#include "broker/member/repair_process.h"
#include "cluster/node/node_state.h"
#include "cluster/raft/raft_group.h"
#include "protocol/base/random.h"

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace lvt::broker::repair {

using cluster::NodeId;

/// Each message counts as this much on a disk.
inline constexpr std::uint64_t kMessageBytes = 16 << 20;

/// What a member has stored of one Raft group.
struct GroupDisk {
    std::vector<Bytes> records;
    cluster::LogIndex applied;
    /// The digest of all applied commands.
    std::size_t digest = 0;
    /// The messages in a shard's log.
    std::vector<Bytes> messages;
};

struct MemberDisk {
    cluster::NodeState state;
    GroupDisk metadata;
    std::vector<MetadataCommand> definitions;
    std::map<NodeId, GroupDisk> replicas;
    std::uint64_t commits = 0;
    /// It has the messages of the machine's unreplicated queue.
    bool has_local_messages = false;

    std::uint64_t bytes() const;
};

struct SetAsideDisk {
    OldData data;
    MemberDisk member;
};

struct Disk {
    MemberDisk member;
    std::vector<SetAsideDisk> set_aside;
};

class Node;

struct Machine {
    std::uint16_t port = 0;
    Disk disk;
    std::uint64_t capacity_bytes = 0;
    std::uint64_t latency_ms = 0;
    /// A slow machine gets no processor time for up to this long.
    std::uint64_t pause_max_ms = 0;
    std::uint64_t paused_until_ms = 0;
    /// It is null while the machine is down.
    std::shared_ptr<Node> node;
    std::multimap<std::uint64_t, std::function<void(Node&)>> inbox;
    /// A fault has cost the machine data, or a restore has made its data useless.
    bool is_hit = false;

    NodeId id() const { return disk.member.state.id; }
};

class World {
public:
    explicit World(std::uint64_t seed) : random(seed) {}

    std::uint64_t below(std::uint64_t limit) { return random.next() % limit; }
    void send(const Machine& from, std::uint64_t port, std::function<void(Node&)> arrive);
    /// Returns the running node with this ID, or null.
    Node* find(NodeId id) const;
    void note(const Machine& machine, std::string_view text);
    /// Fails the test, unless it has failed already.
    void expect(bool holds, const Machine& machine, std::string_view rule);

    /// Rule A: all members that apply an entry of a group have the same state afterwards.
    void check_applied(const Machine& machine, NodeId group, const GroupDisk& disk);
    /// Rule A: a replica that serves has every confirmed message.
    void check_complete(const Machine& machine, NodeId shard);
    /// Rule B: a machine has one vote at most, and keeps it unless it was hit.
    void check_voters(const Machine& machine, const cluster::Configuration& configuration);
    /// Rule B: old data is deleted only if its messages are safe elsewhere.
    void check_deletion(const Machine& machine, const SetAsideDisk& old);

    SeededRandom random;
    std::uint64_t now_ms = 1000;
    cluster::Charter charter;
    std::vector<Machine> machines;
    std::map<NodeId, std::set<Bytes>> confirmed;
    /// The digests by group and index, since the last restore of all machines.
    std::map<std::pair<NodeId, cluster::LogIndex>, std::size_t> digests;
    bool has_failed = false;

private:
    std::size_t count_copies(NodeId shard, const Bytes& message, const SetAsideDisk& but) const;

    std::string history_;
};

}  // namespace lvt::broker::repair
