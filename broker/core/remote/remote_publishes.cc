#include "broker/core/remote/remote_publishes.h"

#include "broker/core/context/flow_control.h"
#include "broker/core/context/message_counts.h"
#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/dead_letters.h"
#include "broker/core/delivery/dispatcher.h"
#include "broker/core/failover/replication_events.h"
#include "broker/core/message/message_copy.h"
#include "broker/core/methods/publishing.h"
#include "broker/core/methods/transactions.h"
#include "broker/core/remote/remote_mover.h"

#include <boost/container/small_vector.hpp>

#include <algorithm>

namespace lvt::broker {

using amqp::ReplyCode;

namespace {

/// To send a smaller one back costs less than to keep it.
constexpr std::size_t kLentBytesMin = 256;

/// As the next publish to that node. A transient one is answered before anybody gets it.
bool is_worth_lending(const RemoteNode& peer, const Message& message) {
    return peer.published < peer.lends_before && message.persistent() &&
           message.charge() >= kLentBytesMin && knows<LentDeliver>(peer) &&
           peer.lent.has_room_for(peer.published + 1);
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
            shard = shards.insert(shard, ShardPublish{queue.home, 0, {}, message, is_awaited});
        shard->queues.push_back(queue.uid);
    }
    /// Returns the number of answers that the publish needs.
    std::size_t count() const {
        const auto homes = std::ranges::count_if(
            peers, [](const RemoteNode* peer) { return !peer->item.publish.queues.empty(); });
        return led_here.size() + led_elsewhere.size() + static_cast<std::size_t>(homes);
    }

    MessagePtr message;
    /// A confirm or tx.commit-ok waits for the publish.
    bool is_awaited = false;
    ToShards led_here;
    ToShards led_elsewhere;
    Nodes peers;
    /// Those of `peers` that store the message in a queue that is not replicated.
    Nodes storing;
    bool refused = false;
    /// A replicated queue has no leader.
    bool misses_leader = false;
    /// The only node of a queue that would store the message is down.
    bool misses_home = false;
};

void RemotePublishes::answered(const RemoteWaitPtr& wait, bool refused) {
    wait->refused |= refused;
    if (--wait->awaited > 0 || !wait->then) return;
    Waiter then = *std::exchange(wait->then, std::nullopt);
    if (std::holds_alternative<Waiter::HeldReply>(then.action)) {
        // The acknowledgements of an internal session are not kept for the next leader.
        const SessionState* const session = sessions_.find(then.channel.lane, then.channel.session);
        wait->refused |= session && session->internal && core_.commits.is_given_up(then.ticket);
    }
    if (wait->refused) {
        ChannelState* const channel = sessions_.find_channel(then.channel);
        if (const auto* const run = std::get_if<Waiter::ConfirmRun>(&then.action))
            return channel ? publishing_.refuse(*channel, run->first) : void();
        if (std::holds_alternative<Waiter::HeldReply>(then.action))
            return channel ? transactions_.fail_partial(*channel) : void();
    }
    if (core_.commits.durable(then.ticket)) return listener_.on_due(then);
    core_.commits.request();
    core_.wait(std::move(then));
}

bool RemotePublishes::publish(
    const Route& route, ChannelState& channel, Publish& command, const RemoteWaitPtr* transaction) {
    Parts parts;
    parts.message = std::move(command.message);
    parts.is_awaited = command.publish_seqno || transaction;
    const MessagePtr& message = parts.message;
    const Refusals refusals = dispatcher_.find(route.queues, *message);
    Placement placement(core_.commits);
    bool has_local = false;
    for (Queue* const queue : route.queues) {
        if (!offer(core_, *queue, MessagePtr(message), placement, refusals))
            parts.refused = true;
        else if (queue->entry.replicated)
            parts.add(parts.led_here, queue->entry);
        else
            has_local |= queue->persistent;
    }
    for (ShardPublish& publish : parts.led_here)
        publish.mark = replication_.repeated.take_own_mark(publish.shard);
    const bool stored = publishing_.store(placement, message, channel) && has_local;
    for (const QueueEntry* const queue : route.elsewhere) add_elsewhere(parts, *queue);
    const bool reached = !route.queues.empty() || !parts.peers.empty();
    if (!reached) return_unreached(channel, command, message);
    const bool refused = parts.refused || !reached;
    const std::uint64_t seqno = transaction ? 0 : command.publish_seqno;
    const std::size_t count = parts.count();
    RemoteWaitPtr wait = transaction ? *transaction : nullptr;
    if (seqno && !refused && count > 0 && (stored || count > 1))
        wait = confirm_when_all(channel, seqno, stored);
    send_parts(parts, channel, wait, refused || wait ? 0 : seqno);
    if (seqno && refused)
        publishing_.refuse(channel, seqno);
    else if (seqno && count == 0)
        publishing_.confirm(channel, seqno, stored);
    // Without a nack or a basic.return, only the end of its connection tells the client of a loss.
    if (!parts.is_awaited && (reached || !command.mandatory)) {
        if (parts.misses_leader) sessions_.fail_unconfirmed(key_of(channel));
        if (parts.misses_home) sessions_.deny_close(key_of(channel), kPublishesInDoubt);
    }
    dead_letters_.add_refused(refusals, *message);
    return !refused;
}

void RemotePublishes::add_elsewhere(Parts& parts, const QueueEntry& queue) {
    RemoteNode* const peer = peers_.reachable_home(queue);
    const bool stores = queue.persistent && parts.message->persistent();
    // What was published before comes first.
    if (!peer || (queue.replicated && replication_.repeated.holds(queue.home))) {
        // Nothing that is confirmed is missing anywhere when its node is back.
        parts.refused |= queue.persistent;
        (queue.replicated ? parts.misses_leader : parts.misses_home) |= stores;
        return;
    }
    const auto add_once = [peer](Parts::Nodes& nodes) {
        if (std::ranges::find(nodes, peer) == nodes.end()) nodes.push_back(peer);
    };
    add_once(parts.peers);
    if (queue.replicated) return parts.add(parts.led_elsewhere, queue);
    peer->item.publish.queues.push_back(queue.uid);
    if (stores) add_once(parts.storing);
}

void RemotePublishes::send_parts(
    Parts& parts, ChannelState& channel, const RemoteWaitPtr& wait, std::uint64_t seqno) {
    const ChannelKey key = key_of(channel);
    const std::optional<ChannelKey> unconfirmed =
        parts.is_awaited ? std::nullopt : std::optional(key);
    for (ShardPublish& publish : parts.led_here) {
        (void)await_ack_barrier(core_, channel, publish.shard);
        PublishRetries::Item item{std::move(publish), std::nullopt, unconfirmed};
        if (wait) {
            ++wait->awaited;
            item.awaited = AwaitedPublish{0, wait};
        } else if (seqno) {
            item.awaited = AwaitedPublish{0, AwaitedPublish::Run{key, {seqno, seqno}}};
        }
        replication_.repeated.keep_own(std::move(item));
    }
    for (ShardPublish& publish : parts.led_elsewhere) {
        publish.mark = replication_.repeated.next_mark(publish.shard);
        RemoteNode& peer = *peers_.all().at(core_.topology.shards().at(publish.shard).server);
        (void)await_ack_barrier(core_, channel, publish.shard);
        send_to_shard(peer, std::move(publish), unconfirmed);
        if (wait) await_number(peer, wait);
    }
    for (RemoteNode* const peer : parts.peers) {
        const bool has_own = !peer->item.publish.queues.empty();
        if (has_own) {
            send_publish(*peer, parts.message, parts.is_awaited);
            if (wait) await_number(*peer, wait);
        }
        const bool stores = std::ranges::find(parts.storing, peer) != parts.storing.end();
        note_published(
            channel, *peer, !has_own && takes_claims(*peer), stores && !parts.is_awaited);
        if (seqno) confirm_across(channel, seqno, *peer);
    }
}

void RemotePublishes::return_unreached(
    ChannelState& channel, const Publish& command, const MessagePtr& message) {
    count_unroutable(channel, command.mandatory);
    if (!command.mandatory) return;
    core_.effects(channel.session->lane)
        .push_back(ReturnMessage{
            channel.session->id, channel.id, ReplyCode::no_route, as_seen(core_.pool, message)});
}

/// When all parts of the publish are answered, and what this node stores of it is durable.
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

/// With the answer to the last publish to that node.
void RemotePublishes::confirm_across(
    const ChannelState& channel, std::uint64_t seqno, RemoteNode& peer) const {
    const ChannelKey key = key_of(channel);
    if (!peer.awaited.empty()) {
        AwaitedPublish& last = peer.awaited.back();
        auto* const run = std::get_if<AwaitedPublish::Run>(&last.what);
        if (run && last.number + 1 == peer.published && run->seqnos.last + 1 == seqno &&
            run->channel.incarnation == key.incarnation) {
            last.number = peer.published;
            run->seqnos.last = seqno;
            return;
        }
    }
    peer.awaited.push_back({peer.published, AwaitedPublish::Run{key, {seqno, seqno}}});
}

void RemotePublishes::send_publish(RemoteNode& peer, const MessagePtr& message, bool awaited) {
    PeerPublish& publish = peer.item.publish;
    publish.message = message;
    publish.awaited = awaited;
    if (is_worth_lending(peer, *message)) {
        tell(peer, peer.item);
        peer.lent.add(peer.published + 1, std::move(publish.message));
    } else {
        tell(peer, publish);
        publish.message.reset();
    }
    publish.queues.clear();
    count_sent(peer, *message);
}

void RemotePublishes::send_to_shard(
    RemoteNode& peer, ShardPublish publish, const std::optional<ChannelKey>& unconfirmed) {
    tell(peer, publish);
    count_sent(peer, *publish.message);
    peer.kept.push_back({peer.published, std::move(publish), unconfirmed});
}

void RemotePublishes::count_sent(RemoteNode& peer, const Message& message) {
    ++peer.published;
    const std::uint64_t bytes = message.charge();
    peer.unanswered_bytes += bytes;
    if (!peer.unanswered.empty() && peer.unanswered.back().batch == peer.batches_sent) {
        peer.unanswered.back().number = peer.published;
        peer.unanswered.back().bytes += bytes;
    } else {
        peer.unanswered.push_back({peer.published, peer.batches_sent, bytes});
    }
}

void RemotePublishes::note_published(
    ChannelState& channel, RemoteNode& peer, bool with_receipt, bool is_unconfirmed) {
    if (peer.unanswered_bytes > kPeerUnansweredBytesMax) held_.throttle(*channel.session);
    if (with_receipt) return;
    auto& published = remote_of(channel).published;
    auto last = std::ranges::find(published, &peer, &RemoteChannel::Published::peer);
    if (last == published.end()) last = published.insert(last, {&peer, 0, 0});
    last->number = peer.published;
    if (is_unconfirmed) last->unconfirmed = peer.published;
}

bool RemotePublishes::peers_behind() const {
    return std::any_of(
               peers_.all().begin(),
               peers_.all().end(),
               [](const auto& entry) {
                   return entry.second->unanswered_bytes > kPeerUnansweredBytesMax / 2;
               }) ||
           !replication_.awaited.empty();
}

void RemotePublishes::await_number(RemoteNode& peer, const RemoteWaitPtr& wait) {
    ++wait->awaited;
    peer.awaited.push_back({peer.published, wait});
}

void RemotePublishes::await_publishes(const RemoteChannel& remote, const RemoteWaitPtr& wait) {
    for (const RemoteChannel::Published& last : remote.published)
        if (last.number > last.peer->answered) await_number(*last.peer, wait);
}

Result<void> RemotePublishes::take(RemoteNode& peer, PeerPublished& item) {
    if (item.up_to > peer.published)
        return Error{ErrorKind::corrupt, "it answers what was not asked"};
    // An answer that waited for the disk may be overtaken by a later one that had not to.
    if (item.up_to <= peer.answered) return {};
    peer.answered = item.up_to;
    peer.lent.release_up_to(item.up_to);
    while (!peer.unanswered.empty() && peer.unanswered.front().number <= item.up_to) {
        peer.unanswered_bytes -= peer.unanswered.front().bytes;
        peer.unanswered.pop_front();
    }
    while (!peer.kept.empty() && peer.kept.front().number <= item.up_to) peer.kept.pop_front();
    while (!peer.awaited.empty()) {
        AwaitedPublish& first = peer.awaited.front();
        if (first.number <= item.up_to) {
            AwaitedPublish done = std::move(first);
            peer.awaited.pop_front();
            finish_publish(done, false);
            continue;
        }
        auto* const run = std::get_if<AwaitedPublish::Run>(&first.what);
        const std::uint64_t left = first.number - item.up_to;
        if (run && left <= run->seqnos.last - run->seqnos.first) {
            const std::uint64_t last = run->seqnos.last - left;
            tell_confirm(run->channel, {std::exchange(run->seqnos.first, last + 1), last}, false);
        }
        break;
    }
    held_.release_if_any();
    return {};
}

void RemotePublishes::finish_publish(AwaitedPublish& done, bool lost) {
    if (const auto* const run = std::get_if<AwaitedPublish::Run>(&done.what))
        tell_confirm(run->channel, run->seqnos, lost);
    else if (const auto* const wait = std::get_if<RemoteWaitPtr>(&done.what))
        answered(*wait, lost);
    else
        mover_.finish_move(std::get<RemoteMove>(done.what));
}

void RemotePublishes::tell_confirm(const ChannelKey& key, Waiter::ConfirmRun run, bool nack) {
    ChannelState* const channel = sessions_.find_channel(key);
    if (!channel) return;
    if (!nack) count_confirmed(*channel, run.last - run.first + 1);
    EffectBatch& batch = core_.effects(key.lane);
    auto* const last = batch.empty() ? nullptr : std::get_if<Confirm>(&batch.back());
    if (last && last->session == key.session && last->channel == key.channel &&
        last->nack == nack && last->last + 1 == run.first)
        last->last = run.last;
    else
        batch.push_back(Confirm{key.session, key.channel, nack, run.first, run.last});
}

std::deque<AwaitedPublish>::iterator RemotePublishes::awaited_at(
    RemoteNode& peer, std::uint64_t number) {
    return std::ranges::lower_bound(peer.awaited, number, {}, &AwaitedPublish::number);
}

std::optional<AwaitedPublish::Run> RemotePublishes::take_out(
    RemoteNode& peer, std::uint64_t number) {
    auto found = awaited_at(peer, number);
    const bool is_there = found != peer.awaited.end();
    auto* const run = is_there ? std::get_if<AwaitedPublish::Run>(&found->what) : nullptr;
    if (!run || found->number - number > run->seqnos.last - run->seqnos.first) return std::nullopt;
    const ChannelKey key = run->channel;
    const std::uint64_t seqno = run->seqnos.last - (found->number - number);
    const Waiter::ConfirmRun before{run->seqnos.first, seqno - 1};
    run->seqnos.first = seqno + 1;
    if (run->seqnos.first > run->seqnos.last) found = peer.awaited.erase(found);
    if (before.first <= before.last)
        peer.awaited.insert(found, {number - 1, AwaitedPublish::Run{key, before}});
    return AwaitedPublish::Run{key, {seqno, seqno}};
}

std::optional<AwaitedPublish> RemotePublishes::withdraw(RemoteNode& peer, const KeptPublish& kept) {
    const std::uint64_t bytes = kept.publish.message->charge();
    std::ranges::lower_bound(peer.unanswered, kept.number, {}, &RemoteNode::Unanswered::number)
        ->bytes -= bytes;
    peer.unanswered_bytes -= bytes;
    if (const auto run = take_out(peer, kept.number)) return AwaitedPublish{0, *run};
    const auto found = awaited_at(peer, kept.number);
    if (found == peer.awaited.end() || found->number != kept.number || !kept.publish.awaited)
        return std::nullopt;
    AwaitedPublish awaited = std::move(*found);
    peer.awaited.erase(found);
    return awaited;
}

Result<void> RemotePublishes::take(RemoteNode& peer, PeerRefused& item) {
    if (const auto run = take_out(peer, item.number)) {
        tell_confirm(run->channel, run->seqnos, true);
        return {};
    }
    const auto found = awaited_at(peer, item.number);
    if (found == peer.awaited.end() || found->number != item.number) return {};
    if (const auto* const wait = std::get_if<RemoteWaitPtr>(&found->what))
        (*wait)->refused = true;
    else if (auto* const move = std::get_if<RemoteMove>(&found->what))
        move->refused = true;
    return {};
}

void RemotePublishes::lose_publishes(RemoteNode& peer) {
    sessions_.for_each_channel([&](ChannelState& channel) {
        if (!channel.remote) return;
        auto& published = channel.remote->published;
        const auto last = std::ranges::find(published, &peer, &RemoteChannel::Published::peer);
        if (last == published.end()) return;
        if (last->unconfirmed > peer.answered)
            sessions_.deny_close(key_of(channel), kPublishesInDoubt);
        published.erase(last);
    });
    std::deque<AwaitedPublish> all = std::exchange(peer.awaited, {});
    peer.published = peer.answered = peer.lends_before = 0;
    peer.lent = {};
    peer.unanswered.clear();
    peer.unanswered_bytes = 0;
    for (AwaitedPublish& lost : all) {
        if (auto* const move = std::get_if<RemoteMove>(&lost.what))
            mover_.forward_move(std::move(*move));
        else
            finish_publish(lost, true);
    }
    held_.release_if_any();
}

}  // namespace lvt::broker
