// The replicas of a simulated node.
#include "broker/core/replication/shard_members.h"
#include "cluster/node/start_number.h"
#include "tests/broker/member/repair_node.h"

#include <algorithm>

namespace lvt::broker::repair {
namespace {

/// The broker's heartbeats are more frequent, which would only make the simulation slower.
constexpr unsigned kShardHeartbeatMs = 150;
/// A node that has not joined stands for election this much later, as in Shards.
constexpr std::uint64_t kUnjoinedElectionDelayMs = 5000;

std::vector<Bytes> messages_in(const cluster::LogStore& log) {
    std::vector<Bytes> messages;
    for (cluster::LogIndex index = log.first(); index <= log.last(); index = next(index)) {
        const cluster::Entry& entry = log.at(index);
        if (entry.type == cluster::EntryType::command) messages.emplace_back(ByteView(entry.data));
    }
    return messages;
}

cluster::LogStore open_log(const GroupDisk& disk, const ShardPlace& place, NodeId self) {
    cluster::LogStore log;
    for (const Bytes& record : disk.records) ASSERT(log.replay(record).has_value());
    if (!disk.records.empty() || !place.find(self)->founder) return log;
    std::vector<cluster::Member> founders;
    for (const ShardPlace::Member& member : place.members)
        if (member.founder) founders.push_back({member.id, cluster::Role::voter});
    return cluster::LogStore::bootstrapped(cluster::Configuration(std::move(founders)));
}

}  // namespace

void Node::join_shards() {
    for (const auto& [shard, place] : topology_.shards()) {
        if (replicas_.contains(shard) || (is_out(shard) && !disk_.replicas.contains(shard)))
            continue;
        const GroupDisk& disk = disk_.replicas[shard];
        cluster::RaftGroup::Options options;
        options.group = cluster::GroupId{shard.value()};
        options.self = self_;
        options.seed = static_cast<std::uint32_t>(world_.random.next());
        options.heartbeat_ms = kShardHeartbeatMs;
        options.lease = true;
        options.tells_commit = false;
        options.first_term = cluster::first_term_of(disk_.state.starts);
        Replica& replica = replicas_[shard];
        replica.group = std::make_unique<cluster::RaftGroup>(options, open_log(disk, place, self_));
        replica.messages = disk.messages.size();
        replica.group->start(world_.now_ms, disk.applied);
        replica.group->settle(disk.applied);
    }
}

bool Node::serves(NodeId shard) const {
    const auto replica = replicas_.find(shard);
    return replica != replicas_.end() && replica->second.serves_in != cluster::Term{};
}

std::vector<ShardStatus> Node::shard_status() const {
    std::vector<ShardStatus> found;
    for (const auto& [shard, replica] : replicas_) {
        if (is_out(shard)) continue;
        const ShardPlace& place = topology_.shards().at(shard);
        found.push_back(
            {.shard = shard,
             .is_behind = !place.find(self_)->votes && place.server != NodeId{},
             .has_diverged = replica.group->has_diverged()});
    }
    return found;
}

/// Learns what the streams between members would tell: who is online, and who leads each shard.
void Node::note_peers() {
    for (const auto& [shard, place] : topology_.shards()) {
        NodeId leader;
        for (const ShardPlace::Member& member : place.members) {
            const Node* const node = world_.find(member.id);
            const bool is_online = node != nullptr && has_joined() && node->has_joined();
            if (node != this && has_joined() && (is_online != member.online || member.name.empty()))
                topology_.note_member(member.id, "rabbit@host", is_online);
            if ((is_online || node == this) && node->serves(shard)) leader = member.id;
        }
        topology_.set_server(shard, leader);
    }
    for (const auto& [shard, replica] : replicas_) {
        std::vector<NodeId> voters;
        for (const cluster::Member& member : replica.group->configuration().members())
            if (member.role == cluster::Role::voter) voters.push_back(member.id);
        topology_.note_voters(shard, voters);
    }
}

void Node::serve_shards() {
    if (world_.now_ms >= next_shard_check_ms_) {
        next_shard_check_ms_ = world_.now_ms + kShardHeartbeatMs;
        note_peers();
    }
    for (auto& [shard, replica] : replicas_) {
        cluster::RaftGroup& group = *replica.group;
        if (has_joined()) replica.awaits_join = false;
        if (is_out(shard)) replica.serves_in = {};
        const bool is_late = replica.awaits_join && group.state() == cluster::GroupState::follower;
        const std::uint64_t delay_ms = is_late ? kUnjoinedElectionDelayMs : 0;
        if (is_out(shard) ||
            group.deadline_ms() > world_.now_ms - std::min(delay_ms, world_.now_ms))
            continue;
        group.tick(world_.now_ms);
        if (group.state() == cluster::GroupState::leader) change_members(shard, replica);
        advance(shard, replica);
    }
}

void Node::advance(NodeId shard, Replica& replica) {
    cluster::GroupOutput out = replica.group->take();
    for (const NodeId follower : out.rolled_back) guard_.note_rolled_back(follower, peers());
    for (cluster::Outgoing& one : out.messages) {
        const Node* const to = world_.find(one.to);
        if (to == nullptr) continue;
        world_.send(machine_, to->machine_.port, [shard, bytes = one.bytes.join()](Node& at) {
            const auto found = at.replicas_.find(shard);
            if (found == at.replicas_.end() || at.is_out(shard)) return;
            found->second.group->receive(at.world_.now_ms, cluster::decode_message(bytes).value());
            at.advance(shard, found->second);
        });
    }
    for (const cluster::Committed& entry : out.committed) apply(shard, replica, entry);
    if (!out.record.empty()) {
        replica.unstored.push_back(std::move(out.record).join());
        replica.ticket = out.ticket;
        replica.messages = messages_in(replica.group->log()).size();
    }
    if (!replica.unstored.empty() && !has_disk_alarm()) return store(shard, replica);
    open(shard, replica);
}

void Node::store(NodeId shard, Replica& replica) {
    GroupDisk& disk = disk_.replicas[shard];
    std::ranges::move(std::exchange(replica.unstored, {}), std::back_inserter(disk.records));
    disk.messages = messages_in(replica.group->log());
    ++disk_.commits;
    replica.group->persisted(world_.now_ms, replica.ticket);
    advance(shard, replica);
}

void Node::apply(NodeId shard, const Replica& replica, const cluster::Committed& entry) {
    GroupDisk& disk = disk_.replicas[shard];
    if (entry.index <= disk.applied) return;
    disk.applied = entry.index;
    if (entry.type == cluster::EntryType::command) {
        disk.digest = 31 * disk.digest + std::hash<ByteView>{}(entry.data);
        if (replica.serves_in == entry.term) world_.confirmed[shard].emplace(entry.data);
    }
    world_.check_applied(machine_, shard, disk);
}

void Node::open(NodeId shard, Replica& replica) {
    cluster::RaftGroup& group = *replica.group;
    const bool leads = group.state() == cluster::GroupState::leader;
    if (!leads || replica.serves_in != group.term()) replica.serves_in = {};
    if (!leads || serves(shard) || replica.awaits_join || group.can_submit().has_error()) return;
    const cluster::LogIndex last = group.log().last();
    if (last != group.commit_index()) return;
    if (group.log().term_of(last) != group.term()) {
        (void)group.submit_barrier(world_.now_ms);
        return advance(shard, replica);
    }
    if (disk_.replicas[shard].applied != last) return;
    replica.serves_in = group.term();
    log(LogLevel::info, "serves shard {}", to_text(shard));
    world_.check_complete(machine_, shard);
}

void Node::change_members(NodeId shard, Replica& replica) {
    const ShardStep step =
        step_towards(topology_.shards().at(shard), self_, *replica.group, world_.now_ms);
    if (step.hands_over) hand_over(shard, replica);
    if (std::exchange(replica.left, step.left) != step.left && step.left != NodeId{})
        propose({ChangeShard{shard, step.left, ShardPart::left}}, [] {});
}

void Node::hand_over(NodeId shard, Replica& replica) {
    if (replica.group->state() != cluster::GroupState::leader || is_out(shard)) return;
    const auto successor = guard_.choose_leader(topology_.shards().at(shard), peers());
    if (successor) (void)replica.group->transfer(world_.now_ms, *successor);
}

void Node::publish(std::size_t count, std::size_t limit) {
    for (auto& [shard, replica] : replicas_) {
        if (!serves(shard) || topology_.shards().at(shard).queues == 0) continue;
        std::vector<Bytes> messages;
        while (messages.size() < count && replica.messages + messages.size() < limit)
            messages.push_back(std::to_string(world_.random.next() % 1'000'000'000'000));
        if (messages.empty()) continue;
        (void)replica.group->submit(world_.now_ms, std::move(messages));
        advance(shard, replica);
    }
}

}  // namespace lvt::broker::repair
