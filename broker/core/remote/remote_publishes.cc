#include "broker/core/remote/remote_publishes.h"

#include "broker/core/context/await_ack_barrier.h"
#include "broker/core/context/flow_control.h"
#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/confirms.h"
#include "broker/core/delivery/dead_letters.h"
#include "broker/core/delivery/deduplication.h"
#include "broker/core/delivery/enqueuer.h"
#include "broker/core/delivery/redrive.h"
#include "broker/core/delivery/successors.h"
#include "broker/core/message/delay.h"
#include "broker/core/message/message_copy.h"
#include "broker/core/remote/forwarded_publishes.h"
#include "broker/core/remote/outbox.h"
#include "broker/core/remote/publish_confirms.h"
#include "broker/core/remote/publish_retries.h"

#include <boost/container/small_vector.hpp>

#include <algorithm>

namespace lvt::broker {

namespace {

/// Returns a wait whose outcome is one of the answers that the transaction needs.
RemoteWaitPtr part_of(const RemoteWaitPtr& transaction) {
    auto wait = std::make_shared<RemoteWait>();
    wait->transaction = transaction;
    ++transaction->awaited;
    return wait;
}

/// Confirms the publish when the node answers the last publish that was sent to it.
void confirm_across(RemoteNode& peer, const AwaitedPublish::Run& confirm, bool is_transient) {
    if (!peer.awaited.empty()) {
        AwaitedPublish& last = peer.awaited.back();
        auto* const run = std::get_if<AwaitedPublish::Run>(&last.what);
        if (run && last.number + 1 == peer.published &&
            run->seqnos.last + 1 == confirm.seqnos.first &&
            run->channel.incarnation == confirm.channel.incarnation &&
            run->needs_queue == confirm.needs_queue && last.is_transient == is_transient) {
            last.number = peer.published;
            run->seqnos.last = confirm.seqnos.last;
            return;
        }
    }
    peer.awaited.push_back({peer.published, confirm, is_transient});
}

}  // namespace

/// The destinations of one publish, apart from queues that only this node has.
struct RemotePublishes::Parts {
    // Most publishes have one destination, and need no memory for these lists.
    using ToShards = boost::container::small_vector<ShardPublish, 1>;
    using Nodes = boost::container::small_vector<RemoteNode*, 1>;

    void add(ToShards& shards, const QueueEntry& queue) const {
        auto shard = std::ranges::find(shards, queue.home, &ShardPublish::shard);
        if (shard == shards.end())
            shard = shards.insert(
                shard,
                ShardPublish{
                    queue.home, 0, {}, message, is_awaited, is_checked(queue), may_be_successor});
        shard->queues.push_back(queue.uid);
    }
    bool is_checked(const QueueEntry& queue) const {
        return (is_import || is_redrive) && queue.settings.has_length_limit();
    }
    /// Returns true if no nack can report that the publish may be lost. To an import, a nack means
    /// only that the queue is full.
    bool loss_ends_connection() const { return !is_awaited || is_import; }
    /// Returns the number of answers that the publish needs.
    std::size_t count() const {
        const auto homes = std::ranges::count_if(
            peers, [](const RemoteNode* peer) { return !peer->outgoing.queues.empty(); });
        return led_here.size() + led_elsewhere.size() + static_cast<std::size_t>(homes);
    }

    MessagePtr message;
    /// A confirm or tx.commit-ok waits for the publish.
    bool is_awaited = false;
    /// The publish fails if all its queues pass it over.
    bool needs_queue = false;
    /// See Moves::import_message.
    bool is_import = false;
    bool is_redrive = false;
    /// See ShardPublish.
    bool may_be_successor = false;
    ToShards led_here;
    ToShards led_elsewhere;
    Nodes peers;
    /// Those of `peers` that store the message in a queue that is not replicated.
    Nodes storing;
    /// Those of `peers` with a queue that is not replicated and outlives their process.
    Nodes durable;
    /// This unreachable node has an exclusive or non-durable queue that the message is routed to.
    cluster::NodeId missed_node;
    /// An unreplicated queue of this node has taken the message.
    bool is_taken_here = false;
    bool refused = false;
    /// A queue that would store the message has no leader, or its only node is down.
    bool has_failed = false;
};

bool RemotePublishes::publish(
    const Route& route, ChannelState& channel, Publish& command, const RemoteWaitPtr* transaction) {
    Parts parts;
    parts.needs_queue = needs_queue(*channel.session, route, command);
    parts.message = std::move(command.message);
    parts.is_awaited = command.publish_seqno || transaction;
    parts.is_import = channel.session->traits.imports_messages;
    parts.is_redrive = is_redriven(*channel.session, *parts.message);
    parts.may_be_successor =
        !core_.freed_ids.empty() && takes_freed_id(core_, route, parts.message);
    const MessagePtr& message = parts.message;
    const Enqueued enqueued =
        enqueuer_.enqueue(route.queues, MessagePtr(message), origin_of(*channel.session, command));
    if (enqueued.stored) channel.last_ticket = core_.commits.ticket();
    parts.refused = enqueued.acceptance == Acceptance::refused;
    const bool stored = add_here(parts, route, enqueued);
    for (const QueueEntry* const queue : route.elsewhere)
        if (!enqueued.is_withheld) add_elsewhere(parts, channel, *queue);
    const bool reached = !route.queues.empty() || !parts.peers.empty();
    if (!reached) report_unroutable(core_, channel, message, command.mandatory);
    // A message that has missed only transient queues is not lost if those have died.
    const bool may_be_dead = !reached && !parts.refused && !parts.is_import;
    const std::size_t count = parts.count();
    const std::size_t places = count + (parts.is_taken_here ? 1 : 0);
    const bool is_passed_over = parts.needs_queue && enqueued.acceptance == Acceptance::passed_over;
    const std::size_t takers = is_passed_over ? count - parts.led_here.size() : places;
    const bool refused = parts.refused || (takers == 0 && !may_be_dead);
    const std::uint64_t seqno = transaction ? 0 : command.publish_seqno;
    RemoteWaitPtr wait = transaction ? *transaction : nullptr;
    // A run of confirms can wait for only one part, and a transaction does not tell its publishes
    // apart.
    const bool has_own_wait = transaction
                                  ? parts.needs_queue
                                  : seqno && (places > 1 || mark_of(*message).needs_one_taker);
    if (has_own_wait && !refused && count > 0) {
        wait = transaction ? part_of(*transaction) : confirm_when_all(channel, seqno, stored);
        if (parts.needs_queue) {
            wait->takers = takers;
            wait->needs_live_queue = needs_live_queue(*message);
        }
        // A failed commit could not undo the acks that travel with this publish.
        if (transaction && command.mandatory && !channel.transaction.settles.empty()) {
            wait->returnable = message;
            wait->channel = key_of(channel);
        }
    }
    send_parts(parts, channel, wait, refused || wait ? 0 : seqno);
    if (may_be_dead && wait) {
        ++wait->awaited;
        confirms_.miss_transient(parts.missed_node, {0, wait});
    }
    if (seqno && may_be_dead)
        confirms_.miss_transient(
            parts.missed_node, {0, AwaitedPublish::Run{key_of(channel), {seqno, seqno}}});
    else if (seqno && refused)
        nack_publish(core_, channel, seqno);
    else if (seqno && count == 0)
        confirm_publish(core_, channel, seqno, stored);
    if (stored) note_unstored(channel, {core_.node.id, channel.last_ticket.value()});
    if (parts.has_failed) sessions_.order().lose_running(sender_of(channel));
    // Without a nack or a basic.return, only the end of its connection tells the client of a loss.
    if (parts.has_failed && parts.loss_ends_connection() && (reached || !command.mandatory))
        sessions_.fail_unconfirmed(key_of(channel));
    dead_letters_.add_rejected(enqueued);
    return !refused;
}

/// Returns true if the confirm must wait for this node's own commit, because an unreplicated queue
/// stores the message.
bool RemotePublishes::add_here(Parts& parts, const Route& route, const Enqueued& enqueued) {
    bool stored = false;
    for (const Queue* const queue : route.queues) {
        if (!enqueued.is_in(queue)) continue;
        if (queue->entry.replicated) {
            parts.add(parts.led_here, queue->entry);
        } else {
            parts.is_taken_here = true;
            stored |= enqueued.stored && queue->persistent;
        }
    }
    for (ShardPublish& publish : parts.led_here)
        publish.mark = retries_.take_own_mark(publish.shard);
    return stored;
}

void RemotePublishes::add_elsewhere(
    Parts& parts, const ChannelState& channel, const QueueEntry& queue) {
    RemoteNode* const peer = peers_.reachable_home(queue);
    const bool stores = parts.is_import || (queue.persistent && parts.message->persistent());
    // The publish must not overtake earlier ones that wait for a retry.
    if (!peer || (queue.replicated && retries_.holds(queue.home))) {
        // The publish is nacked, so that the queue lacks no confirmed message when its node
        // returns.
        parts.refused |= queue.persistent;
        if (!queue.persistent) parts.missed_node = queue.home;
        parts.has_failed |= stores;
        if (core_.observer) core_.observer->on_refused(queue, *parts.message, "unavailable");
        return;
    }
    const auto add_once = [peer](Parts::Nodes& nodes) {
        if (std::ranges::find(nodes, peer) == nodes.end()) nodes.push_back(peer);
    };
    add_once(parts.peers);
    // An import or a redrive has one queue, so its publish is the next one to this node.
    if (parts.is_checked(queue))
        tell(
            *peer,
            PeerImport{
                parts.is_import ? key_of(channel).incarnation : kSingleImport | peer->published});
    if (queue.replicated) return parts.add(parts.led_elsewhere, queue);
    peer->outgoing.queues.push_back(queue.uid);
    if (stores) add_once(parts.storing);
    if (queue.persistent || parts.is_import) add_once(parts.durable);
}

void RemotePublishes::send_parts(
    Parts& parts, ChannelState& channel, const RemoteWaitPtr& wait, std::uint64_t seqno) {
    const ChannelKey key = key_of(channel);
    const AwaitedPublish::Run confirm{key, {seqno, seqno}, parts.needs_queue};
    const std::optional<ChannelKey> unconfirmed =
        parts.loss_ends_connection() ? std::optional(key) : std::nullopt;
    const auto to_keep = [&](ShardPublish& publish) {
        (void)await_ack_barrier(core_, channel, publish.shard);
        note_unstored(channel, {publish.shard, publish.mark});
        PublishRetries::Item item{std::move(publish), std::nullopt, unconfirmed};
        if (wait) {
            ++wait->awaited;
            item.awaited = AwaitedPublish{0, wait};
        } else if (seqno) {
            item.awaited = AwaitedPublish{0, confirm};
        }
        return item;
    };
    const std::size_t copies = parts.led_elsewhere.size() + parts.storing.size();
    core_.disk.charge_sent(copies * parts.message->charge());
    for (ShardPublish& publish : parts.led_here) retries_.keep_own(to_keep(publish));
    for (ShardPublish& publish : parts.led_elsewhere) {
        publish.mark = retries_.next_mark(publish.shard);
        RemoteNode& peer = *peers_.all().at(core_.topology.shards().at(publish.shard).server);
        (void)await_ack_barrier(core_, channel, publish.shard);
        note_unstored(channel, {publish.shard, publish.mark});
        send_to_shard(peer, std::move(publish), unconfirmed);
        if (wait) await_last_publish(peer, wait);
    }
    for (RemoteNode* const peer : parts.peers) {
        const bool has_own = !peer->outgoing.queues.empty();
        const bool is_transient =
            has_own && std::ranges::find(parts.durable, peer) == parts.durable.end();
        if (has_own) {
            send_publish(*peer, parts.message, parts.is_awaited);
            if (wait) await_last_publish(*peer, wait, is_transient);
        }
        const bool stores = std::ranges::find(parts.storing, peer) != parts.storing.end();
        if (stores) note_unstored(channel, {peer->id, peer->published});
        note_published(
            flow_control_, channel, *peer, !has_own, stores && parts.loss_ends_connection());
        if (seqno) confirm_across(*peer, confirm, is_transient);
    }
}

/// Returns a wait that confirms the publish when all parts are answered and the local part is
/// durable.
RemoteWaitPtr RemotePublishes::confirm_when_all(
    const ChannelState& channel, std::uint64_t seqno, bool stored) {
    auto wait = std::make_shared<RemoteWait>();
    wait->then = Waiter{
        stored ? core_.commits.ticket() : Ticket(),
        key_of(channel),
        Waiter::ConfirmRun{seqno, seqno}};
    if (stored) core_.commits.request();
    return wait;
}

}  // namespace lvt::broker
