#include "broker/core/replication/shards.h"

#include <algorithm>

namespace lvt::broker {

using cluster::NodeId;
using storage::Lsn;

Shards::Shard::Shard(NodeId id, cluster::LogStore log, Shards& all)
    : replica(id, std::move(log), all.core_, all.reader_, all.commits_),
      leadership(replica, all.core_, all.commits_, all.listener_, [&all] { all.submit(); }) {}

Result<void> Shards::restore(GroupLogs logs, Lsn last) {
    commits_.on_durable(last);
    for (const auto& [id, place] : core_.topology.shards()) {
        auto found = logs.extract(cluster::GroupId{id.value()});
        if (!found) continue;
        LVT_TRY(found.mapped().finish_replay());
        join(id, place, std::move(found.mapped()));
    }
    on_definitions();
    return {};
}

bool Shards::founds_alone(const ShardPlace& place) const {
    return place.members.front().id == core_.node.id &&
           std::ranges::count(place.members, true, &ShardPlace::Member::founder) == 1;
}

std::uint64_t Shards::new_body_id() {
    // The top bit keeps the id above those that a node derives from its own commit numbers.
    return core_.random.next() | std::uint64_t{1} << 63;
}

void Shards::join(NodeId id, const ShardPlace& place, std::optional<cluster::LogStore> log) {
    // A node keeps the log of a shard that it has left, because it may rejoin.
    if (!place.find(core_.node.id) || (!log && !place.has(core_.node.id))) return;
    // Queues enter a shard only under a leader, so their founder has lost its log in a rollback.
    const bool has_lost_log = founds_alone(place) && place.members.size() > 1 && place.queues > 0;
    if (!log && place.find(core_.node.id)->founder && !has_lost_log) {
        std::vector<cluster::Member> founders;
        for (const ShardPlace::Member& member : place.members)
            if (member.founder) founders.push_back({member.id, cluster::Role::voter});
        log = cluster::LogStore::bootstrapped(cluster::Configuration(std::move(founders)));
    }
    // A member that joins later starts with an empty log, and receives everything from the leader.
    if (!log) log.emplace();
    shards_.try_emplace(id, id, std::move(*log), *this);
    // The store indexes commits from now on, so that a new leader can read its messages at once.
    core_.output.store.emplace_back(FollowJournalRequest{});
}

void Shards::on_definitions() {
    for (const auto& [id, place] : core_.topology.shards()) {
        // Old definitions do not show whether such a shard has a history by now.
        if (awaits_join_ && founds_alone(place)) continue;
        if (!shards_.contains(id)) join(id, place, std::nullopt);
    }
    for (auto& [id, shard] : shards_) {
        shard.replica.on_definitions();
        // A single member has no heartbeat that would trigger this check.
        if (shard.replica.is_leader() && !shard.replica.is_out()) shard.leadership.change_members();
        shard.leadership.advance();
    }
}

void Shards::await_join() {
    awaits_join_ = true;
    for (auto& [id, shard] : shards_) shard.replica.hold();
    core_.output.group_messages.clear();
}

void Shards::on_joined() {
    awaits_join_ = false;
    for (const auto& [id, place] : core_.topology.shards()) {
        if (shards_.contains(id)) continue;
        join(id, place, std::nullopt);
        if (Shard* const shard = find(id)) shard->replica.hold();
    }
    for (auto& [id, shard] : shards_) shard.leadership.on_joined();
}

std::uint64_t Shards::missing_definitions() const {
    const std::uint64_t applied = core_.topology.applied().index;
    std::uint64_t needed = applied;
    for (const auto& [id, shard] : shards_)
        needed = std::max(needed, shard.replica.needed_definitions());
    return needed - applied;
}

void Shards::hurry_records(NodeId id) {
    if (Shard* const shard = find(id)) shard->replica.write_all_committed();
    core_.commits.request();
}

void Shards::on_copied(NodeId id, std::uint64_t index) {
    Shard& shard = shards_.at(id);
    shard.replica.on_copied(cluster::LogIndex{index});
    shard.leadership.advance();
}

std::vector<ShardStatus> Shards::status() const {
    std::vector<ShardStatus> out;
    for (const auto& [id, shard] : shards_)
        if (!shard.replica.is_out()) out.push_back(shard.replica.status());
    return out;
}

std::uint64_t Shards::log_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [id, shard] : shards_) bytes += shard.replica.group().log().bytes();
    return bytes;
}

std::uint64_t Shards::disk_bytes() const {
    std::uint64_t bytes = 0;
    for (const auto& [id, shard] : shards_)
        if (!shard.replica.is_out()) bytes += shard.replica.disk_bytes();
    return bytes;
}

void Shards::check_invariants() const {
    for (const auto& [id, shard] : shards_) {
        shard.replica.check_invariants();
        shard.leadership.check_invariants();
    }
    commits_.check_invariants([this](NodeId id) { return leading_term(id).has_value(); });
}

void Shards::receive(cluster::Message message) {
    Shard* const shard = find(NodeId{message.group.value()});
    if (shard && shard->replica.receive(std::move(message))) shard->leadership.advance();
}

void Shards::on_timer() {
    for (auto& [id, shard] : shards_)
        if (!shard.replica.is_out()) shard.leadership.on_timer();
}

std::optional<Milliseconds> Shards::next_deadline() const {
    Milliseconds first = Milliseconds::max();
    for (const auto& [id, shard] : shards_)
        if (!shard.replica.is_out())
            first =
                std::min({first, shard.replica.next_deadline(), shard.leadership.next_deadline()});
    return first == Milliseconds::max() ? std::nullopt : std::optional(first);
}

void Shards::on_node_gone(NodeId node) {
    for (auto& [id, shard] : shards_) shard.replica.on_node_gone(node);
}

void Shards::resign() {
    for (auto& [id, shard] : shards_)
        if (shard.leadership.term()) shard.leadership.hand_over();
}

bool Shards::shorten_log(NodeId id) {
    Shard* const shard = find(id);
    if (!shard) return false;
    shard->replica.shorten_log(true);
    shard->replica.handle_output();
    return true;
}

void Shards::submit() {
    bool leads_any = false;
    for (auto& [id, shard] : shards_) {
        shard.replica.write_due();
        leads_any = leads_any || shard.leadership.term();
    }
    if (!leads_any) return;
    core_.disk.charge_replicated(core_.commits.take_replicated(core_.topology, *this));
    for (auto& [id, shard] : shards_) shard.leadership.end_commit();
}

void Shards::on_built(Lsn last) {
    commits_.on_built(last);
    for (const auto& [id, shard] : shards_) shard.replica.schedule_commit();
}

void Shards::on_durable(Lsn lsn) {
    commits_.on_durable(lsn);
    while (const std::optional<ShardCommits::Record> stored = commits_.take_stored()) {
        auto& [replica, leadership] = shards_.at(stored->shard);
        replica.group().persisted(replica.now_ms(), stored->ticket);
        // A single member has no heartbeat that would report the last other member's removal.
        if (replica.is_leader() && replica.group().configuration().members().size() == 1)
            leadership.change_members();
        leadership.advance();
    }
}

Lsn Shards::agreed() {
    return commits_.agreed([this](NodeId id) { return shards_.at(id).replica.committed(); });
}

void Shards::checkpoint() {
    for (auto& [id, shard] : shards_) {
        shard.replica.shorten_log(true);
        shard.replica.group().checkpoint();
        shard.replica.handle_output();
    }
}

}  // namespace lvt::broker
