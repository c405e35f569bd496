#include "broker/core/methods/transactions.h"

#include "broker/core/context/access_waits.h"
#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/confirms.h"
#include "broker/core/delivery/deduplication.h"
#include "broker/core/delivery/enqueuer.h"
#include "broker/core/delivery/successors.h"
#include "broker/core/message/reply_to.h"
#include "broker/core/methods/acks.h"
#include "broker/core/remote/ack_barriers.h"
#include "broker/core/remote/leader_wait.h"
#include "broker/core/topology/topology_errors.h"

#include <algorithm>
#include <map>
#include <set>

namespace lvt::broker {

namespace {

/// A transaction with up to this many publishes is applied in one turn, however busy the turn is.
constexpr std::size_t kPublishedAtOnce = 1'000;

/// Finds the queues that get the publish now. Returns false if one that it needs has been deleted.
bool route_at_commit(
    CoreContext& core, VirtualHost& vhost, const TransactedPublish& transacted, Route& route) {
    const Message& message = *transacted.publish.message;
    route.clear();
    Exchange* const exchange = vhost.find_exchange(message.exchange());
    route.stats = exchange ? &exchange->stats : nullptr;
    for (const Bytes& name : transacted.queues) {
        if (QueueEntry* const queue = vhost.find_queue(name)) route.add(*queue);
    }
    for (const storage::QueueUid uid : transacted.delay_queues) {
        if (QueueEntry* const queue = core.topology.find_entry(uid)) route.add(*queue);
    }
    bool is_complete = true;
    for (const storage::QueueUid uid : transacted.pinned) {
        QueueEntry* const queue = core.topology.find_entry(uid);
        if (queue) route.add(*queue);
        is_complete &= queue != nullptr;
    }
    route.has_alternate = transacted.has_alternate;
    // If all its queues have been deleted since the publish, an alternate exchange may get it.
    const bool has_lost_all = route.empty() && !transacted.queues.empty();
    // The publish has not passed the checks of a later exchange with the same name.
    const bool is_same_exchange = exchange && exchange->created_in <= transacted.epoch;
    const bool routes_now =
        message.exchange().empty() || (is_same_exchange && route.has_alternate && has_lost_all);
    if (routes_now && !core.options.compatibility.pins_transaction_routes) {
        Exchange* const from = message.exchange().empty() ? nullptr : exchange;
        const auto& more_keys = transacted.publish.more_keys;
        if (more_keys)
            vhost.route(from, message, route, *more_keys);
        else
            vhost.route(from, message, route);
    }
    return is_complete;
}

bool reaches_closed_queue(CoreContext& core, const ChannelState& channel) {
    Route route;
    return std::ranges::any_of(channel.transaction.publishes, [&](const TransactedPublish& one) {
        (void)route_at_commit(core, *channel.session->vhost, one, route);
        return core.is_any_closed(route);
    });
}

bool commits_wholly(const ChannelState& channel) { return channel.session->traits.commits_wholly; }

/// Sums up what a transaction adds to one queue.
struct Addition {
    std::uint64_t messages = 0;
    std::uint64_t body_bytes = 0;

    bool overflows(const Queue& queue) const {
        const QueueSettings& limits = queue.entry.settings;
        return (limits.max_length && queue.order.surely_ready() + messages > *limits.max_length) ||
               (limits.max_length_bytes &&
                queue.order.surely_ready_body_bytes() + body_bytes > *limits.max_length_bytes);
    }
    /// Returns true if the queue's consumers may take enough of it to make it fit. Otherwise the
    /// queue exceeds its limit for a while.
    bool may_pass_through(Queue& queue) const {
        return messages > 1 && queue.order.ready() == 0 && queue.consumers.has_taker();
    }
};

/// Without a cache, a deduplicating queue rejects new IDs when their memory is used up.
bool may_reject(const QueueSettings& settings) {
    return settings.rejects_when_full() || (settings.deduplicates && !caches_ids(settings));
}

}  // namespace

Transactions::Forecast Transactions::forecast(ChannelState& channel) {
    SessionState& session = *channel.session;
    Forecast result = Forecast::accepted;
    std::map<const Queue*, Addition> additions;
    Route route;
    for (const TransactedPublish& transacted : channel.transaction.publishes) {
        const MessagePtr& message = transacted.publish.message;
        if (!route_at_commit(core_, *session.vhost, transacted, route)) return Forecast::refused;
        if (route.empty() && transacted.publish.mandatory &&
            !ByteView(message->routing_key()).starts_with(kReplyToPrefix)) {
            report_unroutable(core_, channel, message, true);
            return Forecast::refused;
        }
        MessageIds ids(*message);
        for (Queue* const queue : route.queues) {
            if (queue->duplicates &&
                screen(core_, *queue, ids).verdict == Screening::Verdict::no_memory)
                return Forecast::refused;
            if (core_.own_queues.rejects(*queue)) return Forecast::refused;
            if (!queue->refuses_when_full) continue;
            Addition& addition = additions[queue];
            addition.body_bytes += message->body().size();
            if (++addition.messages == 1
                    ? enqueuer_.is_full(*queue, *message)
                    : addition.overflows(*queue) && !addition.may_pass_through(*queue))
                return Forecast::refused;
        }
        for (const QueueEntry* const queue : route.elsewhere) {
            // An unreplicated queue also refuses while its node is unreachable.
            if (may_reject(queue->settings) || !queue->replicated)
                result = Forecast::decided_elsewhere;
        }
    }
    return result;
}

bool Transactions::may_fail_in_part(ChannelState& channel) {
    // The queues of one shard commit together, and so do the unreplicated queues of one node.
    using Log = std::pair<bool, cluster::NodeId>;
    std::set<Log> logs;
    bool misses_node = false;
    Route route;
    for (const TransactedPublish& transacted : channel.transaction.publishes) {
        (void)route_at_commit(core_, *channel.session->vhost, transacted, route);
        for (const Queue* const queue : route.queues) {
            // After a failover, the next leader decides again whether the queue is full.
            if (queue->entry.replicated && queue->refuses_when_full &&
                queue->entry.settings.has_length_limit())
                return true;
            if (queue->persistent) logs.emplace(queue->entry.replicated, queue->entry.home);
        }
        for (const QueueEntry* const queue : route.elsewhere) {
            if (may_reject(queue->settings)) return true;
            if (!queue->persistent) continue;
            logs.emplace(queue->replicated, queue->home);
            misses_node |= !queue->replicated && !peers_.reachable_home(*queue);
        }
    }
    if (logs.empty()) return false;
    for (const Settle& settle : channel.transaction.settles) {
        // Only the deliveries of basic.get, which have slot 0, can come from several queues.
        const DeliveryIndex end = settle.first + (settle.slot == 0 ? settle.count : 1);
        for (DeliveryIndex index = settle.first; index < end; ++index) {
            const storage::QueueUid uid = source_of(channel, settle.slot, index);
            // A failover has detached the delivery, so its ack travels apart from the publishes.
            if (uid == storage::QueueUid()) return true;
            if (const QueueEntry* const queue = core_.topology.find_entry(uid))
                logs.emplace(queue->replicated, queue->home);
        }
    }
    return misses_node || logs.size() > 1;
}

void Transactions::refuse(ChannelState& channel) {
    if (!commits_wholly(channel)) return sessions_.fail_transaction(channel);
    // A failure of the channel would count against the delivery limit of all that it has prefetched.
    channel.transaction = {};
    sessions_.reply(channel, amqp::TxRollbackOk{});
}

void Transactions::commit_publishes_first(ChannelState& channel) {
    channel.transaction.ending_ids = ids_ending_with_commit(channel);
    std::vector<Settle> settles = std::exchange(channel.transaction.settles, {});
    (void)publish(channel, false);
    const Transaction done = finish(channel);
    if (done.refused || done.answers->refused) return refuse(channel);
    channel.transaction.settles = std::move(settles);
    const bool is_answered = done.answers->awaited == 0;
    if (is_answered && core_.commits.durable(channel.last_ticket)) return commit(channel);
    channel.transaction.answers = done.answers;
    core_.commits.request();
    sessions_.park(channel, perform_again(channel, amqp::TxCommit{}), ParkReason::queue);
    Waiter resume{channel.last_ticket, key_of(channel), Waiter::HeldReply{nullptr}};
    if (is_answered) return core_.wait(std::move(resume));
    done.answers->then = std::move(resume);
}

void Transactions::reject(ChannelState& channel, amqp::AmqpError error) {
    const SessionState& session = *channel.session;
    // AccessGate runs the commit again when it has the answer.
    if (session.access && session.access->lacks_answer()) return;
    if (!commits_wholly(channel))
        return sessions_.fail(channel, caused_by<amqp::TxCommit>(std::move(error)));
    channel.transaction = {};
    const auto code = static_cast<std::uint16_t>(error.code);
    sessions_.reply(channel, amqp::ChannelClose{code, error.reply_text()});
}

bool Transactions::may_begin(ChannelState& channel) {
    const Transaction& transaction = channel.transaction;
    if (transaction.error) return reject(channel, *transaction.error), false;
    const auto order = transaction.settles.empty() ? CommandOrder::Verdict::apply
                                                   : sessions_.order().judge(sender_of(channel));
    if (order == CommandOrder::Verdict::wait) {
        sessions_.park(channel, perform_again(channel, amqp::TxCommit{}), ParkReason::order);
        return false;
    }
    if (order == CommandOrder::Verdict::requeue)
        return reject(channel, earlier_publish_failed()), false;
    if (!transaction.settles.empty() && acks_.hold_commit(channel)) return false;
    if (!core_.closed_queues.empty() && reaches_closed_queue(core_, channel))
        return sessions_.wait_for_definitions(channel, perform_again(channel, amqp::TxCommit{})),
               false;
    if (leader_wait_.wait_with_commit(channel)) return false;
    // The acks must not count without the publishes.
    if (channel.server_given_up) return sessions_.fail_transaction(channel), false;
    for (const TransactedPublish& transacted : transaction.publishes) {
        const Done allowed = publishing_.check_rights(channel, transacted.publish);
        if (allowed.has_error()) return reject(channel, allowed.error()), false;
    }
    // Other writers may have taken the space since the publishes were buffered.
    if (transaction.publishes.empty() ||
        core_.disk.fits(transaction.memory.bytes(), DiskUse::result))
        return true;
    const char* const text = "this transaction is rolled back: a node is low on disk";
    return reject(channel, {amqp::ReplyCode::resource_error, text}), false;
}

void Transactions::commit(ChannelState& channel) {
    Transaction& transaction = channel.transaction;
    if (!transaction.under_way && !may_begin(channel)) return;
    if (core_.clustered() && !transaction.answers)
        transaction.answers = std::make_shared<RemoteWait>();
    if (!transaction.under_way && channel.session->vhost) {
        // This may be the second half of commit_publishes_first().
        const RemoteWaitPtr& answers = transaction.answers;
        if (answers && answers->then)
            return sessions_.park(
                channel, perform_again(channel, amqp::TxCommit{}), ParkReason::queue);
        const bool has_acks = !transaction.settles.empty();
        if (has_acks && answers && answers->refused) return refuse(channel);
        const Forecast outcome = commits_wholly(channel) ? forecast(channel) : Forecast::accepted;
        if (outcome == Forecast::refused) return refuse(channel);
        if (has_acks && core_.clustered() &&
            (outcome == Forecast::decided_elsewhere || may_fail_in_part(channel)))
            return commit_publishes_first(channel);
    }
    const bool in_turns = transaction.publishes.size() > kPublishedAtOnce;
    if (!transaction.under_way) transaction.ending_ids.merge(ids_ending_with_commit(channel));
    if ((in_turns && !begin_turns(channel)) || !publish(channel, in_turns))
        return sessions_.park(channel, perform_again(channel, amqp::TxCommit{}), ParkReason::turn);
    const Transaction done = finish(channel);
    // As in RabbitMQ, a full queue fails the commit after the other publishes are done.
    if (done.refused) return refuse(channel);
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
        transaction.refused |= !route_at_commit(core_, vhost, transacted, route);
        const Message& message = *transacted.publish.message;
        core_.client_work.add_message(
            message.properties().size(), message.body().size(), route.size());
        for (const QueueEntry* const queue : route.elsewhere) {
            RemoteNode* const peer = in_turns ? peers_.reachable_home(*queue) : nullptr;
            if (peer) peer->out_has_transaction = true;
        }
        if (!transaction.ending_ids.empty())
            mark_successor(
                core_.topology, transaction.ending_ids, route, transacted.publish.message);
        // The forecast has accepted the whole transaction.
        core_.is_forecast_accepted = commits_wholly(channel);
        transaction.refused |= !publishing_.publish_to(
            route,
            channel,
            transacted.publish,
            transaction.answers ? &transaction.answers : nullptr);
        core_.is_forecast_accepted = false;
    }
    return true;
}

Transaction Transactions::finish(ChannelState& channel) {
    Transaction transaction = std::exchange(channel.transaction, {});
    // An acknowledged job would be lost together with its result.
    if (transaction.refused) transaction.settles.clear();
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
