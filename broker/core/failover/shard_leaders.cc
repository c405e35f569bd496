#include "broker/core/failover/shard_leaders.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/definitions/proposals.h"
#include "broker/core/methods/basic_methods.h"
#include "broker/core/remote/ack_barriers.h"
#include "broker/core/remote/consumer_failover.h"
#include "broker/core/remote/detached_deliveries.h"
#include "broker/core/remote/forwarded_publishes.h"
#include "broker/core/remote/forwarded_sessions.h"
#include "broker/core/remote/leader_wait.h"
#include "broker/core/remote/publish_retries.h"
#include "broker/core/remote/remote_answers.h"
#include "broker/core/remote/remote_mover.h"
#include "broker/core/replication/shards.h"
#include "protocol/base/assert.h"

#include <algorithm>

namespace lvt::broker {

using cluster::NodeId;

namespace {

/// Healthy nodes reply within milliseconds. A delivery can only repeat a message that a slower
/// node holds, so it waits no longer than this.
constexpr Milliseconds kAttachTimeout{200};

}  // namespace

void ShardLeaders::apply_leaders() {
    for (const auto& [shard, leader] : leaders_) {
        const auto place = core_.topology.shards().find(shard);
        // A leader's announcement may arrive before the shard's definition.
        if (place == core_.topology.shards().end() || place->second.server == leader.node) continue;
        // Another node has replaced this one as the leader. The Raft group will report that too.
        if (place->second.server == core_.node.id) continue;
        change_leader(shard, leader.node);
        return apply_leaders();
    }
    begin_copies();
}

void ShardLeaders::note_members() {
    for (const auto& [id, peer] : peers_.all())
        core_.topology.note_member(id, peer->name, peer->up);
}

void ShardLeaders::begin_copies() {
    for (const auto& [shard, place] : core_.topology.shards()) {
        if (!shards_.is_behind(shard)) continue;
        for (const ShardPlace::Member& member : place.members) {
            const bool may_answer = place.server == member.id ||
                                    (place.server == NodeId{} && member.part != ShardPart::left);
            RemoteNode* const node = may_answer ? peers_.reachable(member.id) : nullptr;
            if (node) catch_up_.begin(shard, *node);
        }
    }
}

void ShardLeaders::change_leader(NodeId shard, NodeId node) {
    transactions_.finish_at_once();
    RemoteNode* const before = leader_of(shard);
    // The publishes that the previous leader has not answered are retried at the next one.
    if (before) retries_.reclaim(*before, shard);
    if (node == core_.node.id)
        definitions_.start_shard_queues(shard);
    else
        core_.topology.set_server(shard, node);
    catch_up_.end(shard);
    mover_.forward_moves(shard);
    if (node == NodeId{}) return;
    core_.leaderless_since.erase(shard);
    RemoteNode* const leader = leader_of(shard);
    if (leader) broker::tell(*leader, PeerFollows{shard});
    retries_.retry_pending();
    ack_barriers_.resend_barriers(shard);
    detached_.announce(shard);
    for (const auto& [id, peer] : peers_.all())
        if (id != node) answers_.detach_consumers(shard, *peer);
    if (before) answers_.abandon_former_leader(*before);
    consumer_failover_.attach_pending();
    if (leader) broker::tell(*leader, PeerAttached{shard, leaders_[shard].term.value()});
    leader_wait_.wake();
}

void ShardLeaders::await_consumers(NodeId shard, cluster::Term term) {
    Attaching attaching{term, {}, core_.now.monotonic + kAttachTimeout};
    for (const auto& [id, peer] : peers_.all())
        if (peer->up) attaching.awaited.insert(id);
    const bool waits = !attaching.awaited.empty();
    core_.topology.note_attaching(shard, waits);
    if (!waits) return;
    core_.unreported_shards.insert(shard);
    attaching_[shard] = std::move(attaching);
}

void ShardLeaders::handle(const RemoteNode& peer, const PeerAttached& item) {
    const auto found = attaching_.find(item.shard);
    if (found == attaching_.end() || found->second.term.value() != item.term) return;
    found->second.awaited.erase(peer.id);
    if (found->second.awaited.empty()) end_attaching(found);
}

void ShardLeaders::on_timer() {
    for (auto& [shard, attaching] : attaching_) {
        if (!attaching.until || core_.now.monotonic < *attaching.until) continue;
        attaching.until.reset();
        core_.topology.note_attaching(shard, false);
        resume_queues(shard);
    }
}

std::optional<Milliseconds> ShardLeaders::next_deadline() const {
    std::optional<Milliseconds> out;
    for (const auto& [shard, attaching] : attaching_)
        if (attaching.until) out = std::min(out.value_or(*attaching.until), *attaching.until);
    return out;
}

void ShardLeaders::check_invariants() const {
    for (const auto& [shard, place] : core_.topology.shards()) {
        // Only the shard's Raft leader runs its queues.
        ASSERT(place.server != core_.node.id || shards_.leading_term(shard));
        const auto found = attaching_.find(shard);
        ASSERT(core_.unreported_shards.contains(shard) == (found != attaching_.end()));
        ASSERT(place.attaching == (found != attaching_.end() && found->second.until));
        if (found == attaching_.end()) continue;
        ASSERT(!found->second.awaited.empty() && shards_.leading_term(shard) == found->second.term);
    }
}

void ShardLeaders::end_attaching(std::map<NodeId, Attaching>::iterator which) {
    const NodeId shard = which->first;
    attaching_.erase(which);
    core_.unreported_shards.erase(shard);
    core_.topology.note_attaching(shard, false);
    resume_queues(shard);
}

RemoteNode* ShardLeaders::leader_of(NodeId shard) const {
    const auto found = peers_.all().find(core_.topology.shards().at(shard).server);
    return found == peers_.all().end() ? nullptr : found->second.get();
}

Result<void> ShardLeaders::handle(RemoteNode& peer, const PeerLeads& item) {
    Leader& known = leaders_[item.shard];
    const cluster::Term term{item.term};
    if (item.serves && term >= known.term)
        known = {term, peer.id};
    else if (!item.serves && known.node == peer.id)
        known.node = {};
    apply_leaders();
    return {};
}

void ShardLeaders::announce_shards(RemoteNode& peer) {
    note_members();
    for (const auto& [shard, place] : core_.topology.shards()) {
        if (place.server == core_.node.id)
            broker::tell(peer, PeerLeads{shard, shards_.term_of(shard).value(), true});
    }
}

void ShardLeaders::lose(const RemoteNode& peer) {
    catch_up_.lose(peer);
    detached_.release_all(peer.id);
    note_members();
    for (auto& [shard, leader] : leaders_)
        if (leader.node == peer.id) leader.node = {};
    for (auto at = attaching_.begin(); at != attaching_.end();) {
        const auto one = at++;
        one->second.awaited.erase(peer.id);
        if (one->second.awaited.empty()) end_attaching(one);
    }
    apply_leaders();
}

void ShardLeaders::on_shard_gained(NodeId shard, cluster::Term term) {
    ASSERT(shards_.leading_term(shard) == term);
    // This node was stalled, and another one leads by now. The Raft group will report that soon.
    if (leaders_[shard].term > term) return;
    core_.log.log(
        LogLevel::info, "cluster: this node leads the queues of shard {:016x}", shard.value());
    leaders_[shard] = {term, core_.node.id};
    // The shard's messages are in the journal, which this node has not needed to index so far.
    core_.output.store.push_back(FollowJournalRequest{});
    for (const auto& [id, peer] : peers_.all())
        broker::tell(*peer, PeerLeads{shard, term.value(), true});
    await_consumers(shard, term);
    change_leader(shard, core_.node.id);
}

void ShardLeaders::on_shard_lost(NodeId shard) {
    ASSERT(!shards_.leading_term(shard));
    transactions_.finish_at_once();
    core_.log.log(
        LogLevel::info, "cluster: this node has stopped leading shard {:016x}", shard.value());
    if (leaders_[shard].node == core_.node.id) leaders_[shard].node = {};
    attaching_.erase(shard);
    core_.unreported_shards.erase(shard);
    core_.topology.note_attaching(shard, false);
    // Pending deliveries are sent first, while their seqs are still known.
    forwarded_sessions_.send_forwarded_effects();
    refuse_waiting();
    detached_.on_shard_lost(shard);
    disown(shard);
    for (const auto& [id, peer] : peers_.all()) {
        peer->follows.erase(shard);
        broker::tell(*peer, PeerLeads{shard, 0, false});
        ForwardedPublishes::refuse_uncommitted(*peer, shard);
    }
    definitions_.stop_shard_queues(shard);
    retries_.reclaim_own(shard);
    apply_leaders();
}

void ShardLeaders::resume_queues(NodeId shard) {
    core_.topology.for_each_entry([&](QueueEntry& entry) {
        if (entry.home != shard || !entry.here) return;
        core_.list_to_run(*entry.here);
        basic_.resume_gets(*entry.here);
    });
}

void ShardLeaders::on_member_left(NodeId shard, NodeId node) {
    ChangeDefinitions change;
    change.commands.emplace_back(ChangeShard{shard, node, ShardPart::left});
    (void)proposals_.propose(change, Proposal::Nothing{});
}

void ShardLeaders::refuse_waiting() {
    core_.commits.give_up();
    for (const ChannelKey& key : core_.waiters.refuse_all()) {
        // The transactions of clients are retried at the next leader.
        ChannelState* const channel = sessions_.find_channel(key);
        if (channel && channel->session->internal) sessions_.fail_transaction(*channel);
    }
}

void ShardLeaders::disown(NodeId shard) {
    const auto forget = [&](ChannelState& channel, ConsumerSlot slot, UnackedList& list) {
        list.for_each([&](Unacked& one) {
            const QueueEntry* const queue = core_.topology.find_entry(one.queue);
            if (!queue || queue->home != shard) return;
            if (!channel.session->internal && one.entry.message->persistent())
                remote_of(channel).pending_acks.unacked[{slot, one.index}] = {
                    one.queue, one.entry.seq};
            one.queue = {};
        });
    };
    sessions_.for_each_channel([&](ChannelState& channel) {
        forget(channel, 0, channel.gets);
        for (const auto& consumer : channel.consumers)
            if (consumer) forget(channel, consumer->slot, consumer->unacked);
    });
}

std::vector<storage::DeliveredAtStopEntry> ShardLeaders::unacknowledged(NodeId shard) {
    std::vector<storage::DeliveredAtStopEntry> out;
    core_.topology.for_each_entry([&](const QueueEntry& entry) {
        if (entry.home == shard && entry.here) out.push_back({entry.uid, entry.here->handed_out()});
    });
    return out;
}

}  // namespace lvt::broker
