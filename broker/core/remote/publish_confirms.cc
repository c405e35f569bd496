#include "broker/core/remote/publish_confirms.h"

#include "broker/core/context/flow_control.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/confirms.h"
#include "broker/core/remote/remote_mover.h"
#include "protocol/base/assert.h"

#include <algorithm>
#include <ranges>

namespace lvt::broker {

namespace {

/// Returns what awaits the answer to this publish, or to a later one.
std::deque<AwaitedPublish>::iterator awaited_at(RemoteNode& peer, std::uint64_t number) {
    return std::ranges::lower_bound(peer.awaited, number, {}, &AwaitedPublish::number);
}

/// Takes one publish out of its run of confirms. The others keep waiting.
std::optional<AwaitedPublish::Run> take_out(RemoteNode& peer, std::uint64_t number) {
    auto found = awaited_at(peer, number);
    const bool is_there = found != peer.awaited.end();
    auto* const run = is_there ? std::get_if<AwaitedPublish::Run>(&found->what) : nullptr;
    if (!run || found->number - number > run->seqnos.last - run->seqnos.first) return std::nullopt;
    const ChannelKey key = run->channel;
    const bool needs_queue = run->needs_queue;
    const bool is_transient = found->is_transient;
    const std::uint64_t seqno = run->seqnos.last - (found->number - number);
    const Waiter::ConfirmRun before{run->seqnos.first, seqno - 1};
    run->seqnos.first = seqno + 1;
    if (run->seqnos.first > run->seqnos.last) found = peer.awaited.erase(found);
    if (before.first <= before.last)
        peer.awaited.insert(
            found, {number - 1, AwaitedPublish::Run{key, before, needs_queue}, is_transient});
    return AwaitedPublish::Run{key, {seqno, seqno}, needs_queue};
}

}  // namespace

bool PublishConfirms::pass_over(RemoteWait& wait) {
    if (wait.takers == 0 || --wait.takers > 0) return false;
    ChannelState* const channel = wait.returnable ? sessions_.find_channel(wait.channel) : nullptr;
    if (!channel) return true;
    report_unroutable(core_, *channel, wait.returnable, true);
    return false;
}

void PublishConfirms::answered(const RemoteWaitPtr& wait, bool refused) {
    ASSERT(wait->awaited > 0);
    wait->refused |= refused;
    if (--wait->awaited > 0) return;
    if (wait->transaction) return answered(wait->transaction, wait->refused);
    if (!wait->then) return;
    Waiter then = *std::exchange(wait->then, std::nullopt);
    if (std::holds_alternative<Waiter::HeldReply>(then.action)) {
        // The acknowledgements of an internal session are not kept for the next leader.
        const SessionState* const session = sessions_.find(then.channel.lane, then.channel.session);
        wait->refused |= session && session->internal && core_.commits.is_given_up(then.ticket);
    }
    if (wait->refused) {
        ChannelState* const channel = sessions_.find_channel(then.channel);
        if (const auto* const run = std::get_if<Waiter::ConfirmRun>(&then.action))
            return channel ? nack_publish(core_, *channel, run->first) : void();
        // Without a reply, a parked tx.commit runs again and finds the refusal.
        if (const auto* const held = std::get_if<Waiter::HeldReply>(&then.action);
            held && held->method)
            return channel ? sessions_.fail_transaction(*channel) : void();
    }
    if (core_.commits.durable(then.ticket)) return listener_.on_due(then);
    core_.commits.request();
    core_.wait(std::move(then));
}

Result<void> PublishConfirms::handle(RemoteNode& peer, PeerPublished& item) {
    if (item.up_to > peer.published)
        return Error{ErrorKind::corrupt, "it replied to a request that was not sent"};
    // An answer that waited for the disk may be overtaken by a later one that did not.
    if (item.up_to <= peer.answered) return {};
    peer.answered = item.up_to;
    while (!peer.unanswered.empty() && peer.unanswered.front().number <= item.up_to) {
        peer.unanswered_bytes -= peer.unanswered.front().bytes;
        peer.unanswered.pop_front();
    }
    for (; !peer.kept.empty() && peer.kept.front().number <= item.up_to; peer.kept.pop_front())
        core_.answered_marks[peer.kept.front().publish.shard] = peer.kept.front().publish.mark;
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
            send(run->channel, {std::exchange(run->seqnos.first, last + 1), last}, false);
        }
        break;
    }
    flow_control_.release_if_any();
    return {};
}

Result<void> PublishConfirms::handle(RemoteNode& peer, PeerRefused& item) {
    if (const auto run = take_out(peer, item.number)) {
        send(run->channel, run->seqnos, true);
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

Result<void> PublishConfirms::handle(RemoteNode& peer, PeerPassedOver& item) {
    const auto found = awaited_at(peer, item.number);
    if (found == peer.awaited.end()) return {};
    if (std::holds_alternative<RemoteWaitPtr>(found->what)) {
        found->is_passed_over |= found->number == item.number;
        return {};
    }
    const auto* const run = std::get_if<AwaitedPublish::Run>(&found->what);
    if (run && !run->needs_queue) return {};
    // A publish without a RemoteWait has no other part.
    PeerRefused refusal{item.number};
    return handle(peer, refusal);
}

void PublishConfirms::finish_publish(AwaitedPublish& done, bool lost) {
    if (const auto* const run = std::get_if<AwaitedPublish::Run>(&done.what))
        send(run->channel, run->seqnos, lost || (done.is_passed_over && run->needs_queue));
    else if (const auto* const wait = std::get_if<RemoteWaitPtr>(&done.what))
        answered(*wait, lost || (done.is_passed_over && pass_over(**wait)));
    else
        mover_.finish_move(std::get<RemoteMove>(done.what));
}

std::optional<AwaitedPublish> PublishConfirms::withdraw(RemoteNode& peer, const KeptPublish& kept) {
    const std::uint64_t bytes = kept.publish.message->charge();
    const auto batch =
        std::ranges::lower_bound(peer.unanswered, kept.number, {}, &RemoteNode::Unanswered::number);
    ASSERT(batch != peer.unanswered.end() && batch->bytes >= bytes);
    batch->bytes -= bytes;
    peer.unanswered_bytes -= bytes;
    if (const auto run = take_out(peer, kept.number)) return AwaitedPublish{0, *run};
    const auto found = awaited_at(peer, kept.number);
    if (found == peer.awaited.end() || found->number != kept.number || !kept.publish.awaited)
        return std::nullopt;
    AwaitedPublish awaited = std::move(*found);
    peer.awaited.erase(found);
    return awaited;
}

void PublishConfirms::lose_publishes(RemoteNode& peer) {
    sessions_.for_each_channel([&](ChannelState& channel) {
        if (!channel.remote) return;
        auto& published = channel.remote->published;
        const auto last = std::ranges::find(published, &peer, &RemoteChannel::Published::peer);
        if (last == published.end()) return;
        if (last->unconfirmed > peer.answered) sessions_.fail_unconfirmed(key_of(channel));
        published.erase(last);
    });
    std::deque<AwaitedPublish> all = std::exchange(peer.awaited, {});
    peer.published = peer.answered = 0;
    peer.unanswered.clear();
    peer.unanswered_bytes = 0;
    for (AwaitedPublish& lost : all) {
        if (auto* const move = std::get_if<RemoteMove>(&lost.what))
            mover_.forward_move(std::move(*move));
        else if (lost.is_transient)
            miss_transient(peer.id, std::move(lost));
        else
            finish_publish(lost, true);
    }
    on_definitions();
    flow_control_.release_if_any();
}

void PublishConfirms::miss_transient(cluster::NodeId node, AwaitedPublish publish) {
    if (const auto* const wait = std::get_if<RemoteWaitPtr>(&publish.what))
        publish.is_passed_over |= (*wait)->needs_live_queue;
    if (exited_.contains(node)) return finish_publish(publish, false);
    missed_[node].push_back(std::move(publish));
}

void PublishConfirms::on_node_gone(cluster::NodeId node) {
    exited_.insert(node);
    finish_missed(node, false);
}

void PublishConfirms::on_peer_up(cluster::NodeId node) {
    exited_.erase(node);
    finish_missed(node, true);
}

void PublishConfirms::on_definitions() {
    for (const cluster::NodeId node : missed_ | std::views::keys | std::ranges::to<std::vector>())
        if (!has_transient_queues(node)) finish_missed(node, false);
}

bool PublishConfirms::has_transient_queues(cluster::NodeId node) const {
    bool found = false;
    core_.topology.for_each_entry([&](const QueueEntry& queue) {
        found = found || (queue.home == node && !queue.persistent);
    });
    return found;
}

void PublishConfirms::finish_missed(cluster::NodeId node, bool lost) {
    if (const auto missed = missed_.extract(node))
        for (AwaitedPublish& one : missed.mapped()) finish_publish(one, lost);
}

void PublishConfirms::send(const ChannelKey& key, Waiter::ConfirmRun run, bool is_nack) {
    ChannelState* const channel = sessions_.find_channel(key);
    if (!channel) return;
    channel->refuses_moves |= is_nack;
    send_confirms(core_, *channel, run, is_nack);
}

}  // namespace lvt::broker
