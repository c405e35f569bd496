#include "broker/core/methods/transactions.h"

#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/successors.h"
#include "broker/core/methods/acks.h"
#include "broker/core/remote/ack_barriers.h"
#include "broker/core/remote/leader_wait.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// A transaction with up to this many publishes is applied in one turn, however busy the turn is.
constexpr std::size_t kPublishedAtOnce = 1'000;

/// Sends PeerTransaction to every node that may get one of the acks.
void announce(const ChannelState& channel) {
    if (!channel.remote) return;
    for (const RemoteChannel::Place& place : channel.remote->places) {
        if (knows<PeerTransaction>(*place.peer)) tell(*place.peer, PeerTransaction{});
    }
}

}  // namespace

void Transactions::commit(ChannelState& channel) {
    Transaction& transaction = channel.transaction;
    if (!transaction.under_way) {
        if (leader_wait_.wait_with_commit(channel)) return;
        // The acks must not count without the publishes.
        if (channel.server_given_up) return sessions_.fail_transaction(channel);
    }
    if (core_.clustered() && !transaction.answers)
        transaction.answers = std::make_shared<RemoteWait>();
    const bool in_turns =
        !sessions_.is_draining() && transaction.publishes.size() > kPublishedAtOnce;
    if (!transaction.under_way) prepare_successors(channel, in_turns);
    if ((in_turns && !begin_turns(channel)) || !publish(channel, in_turns))
        return sessions_.park(channel, perform_again(channel, amqp::TxCommit{}), ParkReason::turn);
    const Transaction done = finish(channel);
    // As in RabbitMQ, a full queue that rejects publishes fails the commit after the rest is done.
    if (done.refused) return sessions_.fail_transaction(channel);
    const RemoteWaitPtr& elsewhere = done.answers;
    ack_barriers_.ask(channel, elsewhere);
    if (elsewhere && elsewhere->awaited > 0) {
        core_.commits.request();
        sessions_.pause(channel);
        elsewhere->then = Waiter{
            channel.last_ticket,
            key_of(channel),
            Waiter::HeldReply{std::make_unique<amqp::Method>(amqp::TxCommitOk{})}};
        return;
    }
    if (elsewhere && elsewhere->refused) return sessions_.fail_transaction(channel);
    if (core_.commits.durable(channel.last_ticket))
        return sessions_.reply(channel, amqp::TxCommitOk{});
    sessions_.reply_when_durable(channel, amqp::TxCommitOk{});
}

void Transactions::prepare_successors(ChannelState& channel, bool in_turns) {
    std::set<HeldId> ending = ids_ending_with_commit(channel);
    if (ending.empty()) return;
    if (in_turns || core_.topology.supports(FeatureLevel::v0_5))
        return channel.transaction.ending_ids.merge(ending);
    // A leader of version 0.4.0 accepts a successor only after the ack, which shares its batch.
    for (const Settle& command : std::exchange(channel.transaction.settles, {}))
        acks_.settle(channel, command);
}

bool Transactions::begin_turns(ChannelState& channel) {
    if (channel.transaction.under_way) return true;
    // A commit separates two large transactions, so that other clients wait for one at most.
    if (under_way_ || unwritten_) return false;
    under_way_ = &channel;
    return channel.transaction.under_way = true;
}

bool Transactions::publish(ChannelState& channel, bool in_turns) {
    Transaction& transaction = channel.transaction;
    // The virtual host, with all its queues, may have been deleted between two turns.
    if (!channel.session->vhost) return true;
    VirtualHost& vhost = *channel.session->vhost;
    Route route;
    for (std::size_t& at = transaction.published; at < transaction.publishes.size(); ++at) {
        if (in_turns && core_.client_work.is_over()) return false;
        TransactedPublish& transacted = transaction.publishes[at];
        route.clear();
        Exchange* const exchange = vhost.find_exchange(transacted.publish.message->exchange());
        route.stats = exchange ? &exchange->stats : nullptr;
        for (const Bytes& name : transacted.queues) {
            if (QueueEntry* const queue = vhost.find_queue(name)) route.add(*queue);
        }
        for (const storage::QueueUid uid : transacted.delay_queues) {
            if (QueueEntry* const queue = core_.topology.find_entry(uid)) route.add(*queue);
        }
        const Message& message = *transacted.publish.message;
        for (const storage::QueueUid uid : transacted.pinned) {
            QueueEntry* const queue = core_.topology.find_entry(uid);
            if (queue) route.add(*queue);
            transaction.refused |= !queue;
        }
        if (message.exchange().empty() && !core_.options.compatibility.pins_transaction_routes) {
            const auto& more_keys = transacted.publish.more_keys;
            if (more_keys)
                vhost.route(nullptr, message, route, *more_keys);
            else
                vhost.route(nullptr, message, route);
        }
        core_.client_work.add_message(
            message.properties().size(), message.body().size(), route.size());
        for (const QueueEntry* const queue : route.elsewhere) {
            RemoteNode* const peer = in_turns ? peers_.reachable_home(*queue) : nullptr;
            if (peer) peer->out_has_transaction = true;
        }
        if (!transaction.ending_ids.empty())
            mark_successor(
                core_.topology, transaction.ending_ids, route, transacted.publish.message);
        transaction.refused |= !publishing_.publish_to(
            route,
            channel,
            transacted.publish,
            transaction.answers ? &transaction.answers : nullptr);
    }
    return true;
}

Transaction Transactions::finish(ChannelState& channel) {
    Transaction transaction = std::exchange(channel.transaction, {});
    if (!transaction.publishes.empty() && !transaction.settles.empty()) announce(channel);
    for (const Settle& command : transaction.settles) acks_.settle(channel, command);
    if (!transaction.under_way) return transaction;
    under_way_ = nullptr;
    for (const auto& [id, peer] : peers_.all()) peer->out_has_transaction = false;
    unwritten_ = core_.commits.enabled();
    core_.commits.request();
    return transaction;
}

void Transactions::finish_at_once() {
    if (!under_way_) return;
    ChannelState& channel = *under_way_;
    (void)publish(channel, false);
    const Transaction done = finish(channel);
    // The parked tx.commit finds only the outcome, and replies.
    channel.transaction.refused = done.refused;
    channel.transaction.answers = done.answers;
}

}  // namespace lvt::broker
