#include "broker/core/methods/basic_methods.h"

#include "broker/core/api/tables.h"
#include "broker/core/context/client_sizes.h"
#include "broker/core/context/deprecation.h"
#include "broker/core/context/flow_control.h"
#include "broker/core/context/message_counts.h"
#include "broker/core/context/sessions.h"
#include "broker/core/definitions/cluster_changes.h"
#include "broker/core/definitions/queue_closing.h"
#include "broker/core/delivery/attempts.h"
#include "broker/core/delivery/consumers.h"
#include "broker/core/delivery/direct_replies.h"
#include "broker/core/delivery/dispatcher.h"
#include "broker/core/delivery/leases.h"
#include "broker/core/delivery/paging.h"
#include "broker/core/delivery/queue_limits.h"
#include "broker/core/delivery/requeue.h"
#include "broker/core/delivery/successors.h"
#include "broker/core/delivery/table_runs.h"
#include "broker/core/message/message_copy.h"
#include "broker/core/message/reply_to.h"
#include "broker/core/methods/queue_methods.h"
#include "broker/core/methods/tracer.h"
#include "broker/core/methods/transactions.h"
#include "broker/core/remote/forwarded_sessions.h"
#include "broker/core/remote/remote_queues.h"
#include "broker/core/stream/streams.h"
#include "broker/core/topology/argument_rules.h"
#include "broker/core/topology/topology_errors.h"

#include <fmt/format.h>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;

namespace {

/// Clients may hold this many times more bytes through basic.get than through consumers.
constexpr std::uint64_t kGotShare = 2;
/// A turn requeues this many messages of one consumer. The rest follows in later turns.
constexpr std::size_t kRecoveredAtOnce = 20'000;

AmqpError basic_refused(Bytes text) { return {ReplyCode::precondition_failed, std::move(text)}; }

AmqpError reserved_table(ByteView queue) {
    return {ReplyCode::access_refused, fmt::format("queue '{}' {}", queue, kTableRefusal)};
}

/// A consumer that resumes after a failover has its share already, and is not refused.
Done charge_consumer(
    PinnedMemory& pinned, const Sessions& sessions, ChannelState& channel, const Consume& command) {
    if (channel.consumer_memory.size() <= command.slot)
        channel.consumer_memory.resize(command.slot + 1);
    MemoryShare& share = channel.consumer_memory[command.slot];
    const std::uint64_t size = consumer_size(*channel.session, *command.method);
    if (size <= share.bytes()) return {};
    if (!sessions.is_always_admitted(*channel.session)) {
        LVT_TRY(pinned.check_client(size - share.bytes()));
    }
    pinned.charge_client(share, size - share.bytes());
    return {};
}

/// Fails if waiting for the queue's next read would not end.
Done check_not_stopped(const CoreContext& core, const Queue& queue) {
    // If this replica is damaged, the request waits for the next leader. A message that was stored
    // malformed is the same on all replicas.
    const bool awaits_replica = queue.entry.replicated && !core.findings.damaged_replica.empty();
    if (!queue.is_stopped() || awaits_replica) return {};
    return basic_refused(
        fmt::format(
            "queue '{}' in vhost '{}' is stopped by damaged messages",
            queue.entry.name,
            queue.entry.vhost->name()));
}

/// Returns the consumer's queue if it would exclude those of a node that has yet to report them.
Queue* may_exclude_unreported(
    const CoreContext& core, const ChannelState& channel, const amqp::BasicConsume& method) {
    if (!method.exclusive) return nullptr;
    const QueueEntry* const entry = channel.session->vhost->find_queue(
        method.queue.empty() ? channel.last_queue : method.queue);
    return entry && core.unreported_shards.contains(entry->home) ? entry->here.get() : nullptr;
}

}  // namespace

void BasicMethods::free_slot(ChannelState& channel, ConsumerSlot slot) {
    Consumer* const previous = channel.consumer(slot);
    if (!previous || !previous->queue) return;
    if (slot < channel.consumer_memory.size()) channel.consumer_memory[slot].clear();
    if (Queue* const queue = cancel(channel, *previous, Cancel{})) queue_lost_consumer(*queue);
}

void BasicMethods::perform(ChannelState& channel, Consume& command) {
    if (Queue* const queue = may_exclude_unreported(core_, channel, *command.method))
        return sessions_.wait_for_queue(channel, *queue, std::move(command));
    free_slot(channel, command.slot);
    if (channel.remote) channel.remote->pending_acks.forget_slot(command.slot);
    forget_ids_of_slot(channel, command.slot);
    if (command.subscription && channel.subscriptions.size() <= command.slot)
        channel.subscriptions.resize(command.slot + 1);
    if (command.slot < channel.subscriptions.size())
        channel.subscriptions[command.slot] = command.subscription;
    Done done = charge_consumer(core_.pinned, sessions_, channel, command);
    if (done.has_value()) done = consume(channel, command);
    if (done.has_error()) sessions_.fail(channel, caused_by<amqp::BasicConsume>(done.error()));
}

Done BasicMethods::consume(ChannelState& channel, Consume& command, const StreamPlace* resumed) {
    const amqp::BasicConsume& method = *command.method;
    if (channel.remote) RemoteQueues::consumes_here(channel, command.slot);
    if (method.queue == kReplyTo) return replies_.consume(channel, command);
    // A table may be read before its first write has created it.
    if (rules_of(role_of(method.queue)).is_table) return consume_table(channel, command);
    LVT_TRY_ASSIGN(const auto found, queue_methods_.find_readable(channel, method.queue));
    if (found->rules().is_table) return reserved_table(found->name);
    if (!found->here) return remote_.consume(channel, *found, command);
    Queue& queue = *found->here;
    if (queue.entry.settings.type == QueueType::quorum && channel.credit.limit) {
        return AmqpError{
            ReplyCode::not_implemented,
            fmt::format(
                "queue '{}' in vhost '{}' does not support global qos",
                queue.entry.name,
                queue.entry.vhost->name())};
    }
    LVT_TRY(check_consume_arguments(
        method.arguments,
        queue.entry,
        channel.session->vhost->name(),
        core_.options.compatibility));
    if (queue.stream) return consume_stream(channel, queue, command, resumed);
    const bool shared = queue.entry.settings.single_active_consumer || !queue.consumers.empty();
    if (queue.has_exclusive_consumer || (method.exclusive && shared)) {
        return AmqpError{
            ReplyCode::access_refused,
            fmt::format(
                "queue '{}' in vhost '{}' in exclusive use",
                queue.entry.name,
                queue.entry.vhost->name())};
    }
    add_consumer(channel, queue, command);
    if (!method.no_wait) sessions_.reply(channel, amqp::BasicConsumeOk{method.consumer_tag});
    dispatcher_.open(queue);
    core_.list_to_run(queue);
    return {};
}

Done BasicMethods::consume_table(ChannelState& channel, Consume& command) {
    const amqp::BasicConsume& method = *command.method;
    SessionState& session = *channel.session;
    if (!method.no_ack || !session.traits.uses_tables) return reserved_table(method.queue);
    QueueEntry* const entry = session.vhost->find_queue(method.queue);
    if (entry && !entry->here) return remote_.consume(channel, *entry, command);
    if (!method.no_wait) sessions_.reply(channel, amqp::BasicConsumeOk{method.consumer_tag});
    if (entry && entry->here->table) {
        add_consumer(channel, *entry->here, command);
        core_.list_to_run(*entry->here);
        return {};
    }
    MessagePtr end = end_of_table(core_.pool, ShortView::asserted(method.queue));
    session.delivery_credit.take(end->charge());
    core_.effects(session.lane)
        .push_back(Deliver{session.id, channel.id, false, true, command.slot, 0, std::move(end)});
    return {};
}

Done BasicMethods::consume_stream(
    ChannelState& channel, Queue& queue, const Consume& command, const StreamPlace* resumed) {
    const amqp::BasicConsume& method = *command.method;
    LVT_TRY_ASSIGN(auto cursor, streams_.open(channel, queue, method, resumed));
    Consumer& consumer = add_consumer(channel, queue, command);
    consumer.cursor = std::move(cursor);
    consumer.slow_start = {};
    if (!resumed && sessions_.is_forwarded(*channel.session))
        forwarded_.send_stream_start(consumer);
    if (!method.no_wait) sessions_.reply(channel, amqp::BasicConsumeOk{method.consumer_tag});
    core_.list_to_run(queue);
    return {};
}

Consumer& BasicMethods::add_consumer(ChannelState& channel, Queue& queue, const Consume& command) {
    const amqp::BasicConsume& method = *command.method;
    auto consumer = std::make_unique<Consumer>(core_.all_unacked);
    consumer->channel = &channel;
    consumer->queue = &queue;
    consumer->slot = command.slot;
    consumer->tag = method.consumer_tag;
    consumer->arguments = method.arguments;
    consumer->no_ack = method.no_ack;
    consumer->exclusive = method.exclusive;
    if (const auto priority = method.arguments.find("x-priority")) {
        consumer->priority = priority->integer().value_or(0);
    }
    consumer->own_timeout = requested_timeout(method.arguments);
    if (consumer->own_timeout) {
        queue.shortest_own_timeout = std::min(
            queue.shortest_own_timeout.value_or(Milliseconds::max()), *consumer->own_timeout);
        queue.needs_limit_checks = true;
    }
    consumer->prefetch.limit = channel.prefetch;
    if (channel.prefetch == 0 && channel.credit.limit == 0 && core_.options.slow_start_window != 0)
        consumer->slow_start = SlowStart(core_.options.slow_start_window, queue.consumers.habits);
    consumer->channel_credit = &channel.credit;
    consumer->session_credit = &channel.session->delivery_credit;
    if (channel.consumers.size() <= command.slot) channel.consumers.resize(command.slot + 1);
    if (Consumer* const previous = channel.consumers[command.slot].get()) {
        ASSERT(!previous->queue);
        // Deliveries are left only if an error has dropped the commit that acknowledged them.
        if (previous->unacked.count() > 0)
            requeue_.return_all(channel, previous->unacked, previous->unacked.next_index());
    }
    channel.consumers[command.slot] = std::move(consumer);
    Consumer& added = *channel.consumers[command.slot];
    if (channel.session->traits.times_own_messages) queue.add_leasing(added);
    queue.had_consumer = true;
    queue.awaits_auto_delete = false;
    queue.has_exclusive_consumer = method.exclusive;
    consumers_.add(added);
    return added;
}

void BasicMethods::perform(ChannelState& channel, Cancel& command) {
    if (command.slot < channel.consumer_memory.size())
        channel.consumer_memory[command.slot].clear();
    if (channel.remote && remote_.cancel(channel, command)) return;
    Consumer* const consumer = command.slot ? channel.consumer(command.slot) : nullptr;
    Queue* const queue = consumer ? cancel(channel, *consumer, command) : nullptr;
    if (command.slot && command.slot == channel.reply_slot) replies_.forget(channel);
    const amqp::BasicCancelOk ok{std::move(*command.consumer_tag)};
    const auto reply = [this, ok, no_wait = command.no_wait](
                           ChannelState& waiting, const AdminReply&) {
        if (!no_wait) sessions_.reply(waiting, ok);
    };
    // The channel waits for the cluster to delete the queue, so the client cannot see it again.
    const auto resume = [this, client = Proposal::Client{key_of(channel), reply}]() mutable {
        changes_.resume_client(client, {});
    };
    if (queue && queue_lost_consumer(*queue, resume))
        changes_.pause_client(channel);
    else
        reply(channel, {});
}

/// Returns the consumer's queue, or null if that has been deleted.
Queue* BasicMethods::cancel(ChannelState& channel, Consumer& consumer, const Cancel& command) {
    // The consumer still gets what the messages and the credit before the cancel allow.
    if (command.keep && consumer.queue && consumer.queue->listed_to_run)
        dispatcher_.run(*consumer.queue);
    Queue* const queue = consumers_.remove(consumer);
    consumer.id = 0;
    // Deliveries that were never sent are requeued. Those that were sent stay unacknowledged.
    std::vector<QueuedMessage> taken_back;
    std::uint64_t count = 0;
    const DeliveryIndex end = consumer.unacked.next_index();
    const DeliveryIndex from = command.keep ? end : command.encoded;
    consumer.unacked.take_range(from, end, [&](Unacked&& unacked) {
        unacked.entry.delivered = unacked.was_delivered;
        --unacked.entry.delivery_count;
        ++count;
        if (consumer.cursor) return consumer.cursor->place.hold(unacked.entry.seq);
        if (!queue) return;
        queue->uncount_unacked(*unacked.entry.message);
        count_taken_back(*queue, channel, unacked.was_delivered);
        taken_back.push_back(std::move(unacked.entry));
    });
    if (queue) requeue_.requeue(*queue, std::move(taken_back), ReturnedBy::unused);
    consumers_.release(channel.credit, count);
    return queue;
}

bool BasicMethods::is_done_with(const Queue& queue) const {
    const QueueEntry& entry = queue.entry;
    if (!queue.had_consumer || !queue.consumers.empty()) return false;
    // The consumers of a replicated queue continue at the next leader when this node stops.
    if (entry.replicated && core_.stopping) return false;
    return entry.auto_delete || entry.rules().ends_with_last_consumer;
}

bool BasicMethods::queue_lost_consumer(Queue& queue, std::function<void()> judged) {
    queue_limits_.touch(queue);
    core_.list_to_run(queue);
    if (!is_done_with(queue)) return false;
    if (core_.observer) core_.observer->on_unused(queue.entry, "auto_delete");
    queue.awaits_auto_delete = true;
    queue_limits_.retry_soon(queue);
    // An exclusive queue goes with its connection in any case.
    if (queue.waiting() > 0 || (queue.entry.owner && queue.entry.owner->closing)) return false;
    return closing_.delete_unused(queue, std::move(judged));
}

void BasicMethods::perform(ChannelState& channel, Recover& command) {
    const auto encoded = [&](ConsumerSlot slot) -> DeliveryIndex {
        for (const SlotProgress& entry : command.progress) {
            if (entry.slot == slot) return entry.encoded;
        }
        return 0;
    };
    bool all = true;
    // The lambda returns the number of requeued messages.
    const auto return_up_to = [&](ConsumerSlot slot, UnackedList& list, DeliveryIndex end) {
        const std::uint64_t before = list.count();
        const auto return_some = [&](DeliveryIndex to) {
            for (const DeliveryRange range : outside_transaction(channel, slot, to))
                requeue_.return_range(list, range);
            return before != list.count();
        };
        const DeliveryIndex first = list.end_of_first(kRecoveredAtOnce);
        if (first < end && return_some(first))
            all = false;
        else
            (void)return_some(end);
        return before - list.count();
    };
    for (auto& consumer : channel.consumers) {
        if (!consumer) continue;
        const Unacked* const oldest = consumer->unacked.oldest();
        if (consumer->cursor && oldest) consumer->cursor->place.hold(oldest->entry.seq);
        const std::uint64_t count =
            return_up_to(consumer->slot, consumer->unacked, encoded(consumer->slot));
        consumers_.release(consumer->prefetch, count);
        consumers_.release(channel.credit, count);
    }
    return_up_to(0, channel.gets, channel.gets.next_index());
    if (!all) {
        core_.client_work.add_settles(kRecoveredAtOnce);
        return sessions_.yield(channel, std::move(command));
    }
    channel.gets.is_returning = false;
    for (const auto& consumer : channel.consumers)
        if (consumer) consumer->unacked.is_returning = false;
    if (channel.remote) remote_.recover(channel, command);
    forget_recovered_ids(channel, command);
    if (!command.no_wait) sessions_.reply(channel, amqp::BasicRecoverOk{});
}

void BasicMethods::perform(ChannelState& channel, TakeHeld& command) {
    const QueueEntry* const entry = channel.session->vhost->find_queue(*command.queue);
    Queue* const queue = entry ? entry->here.get() : nullptr;
    if (!queue || !queue->held || !queue->held->awaits())
        return take_held(core_, channel, queue, command);
    if (const Done readable = check_not_stopped(core_, *queue); readable.has_error())
        return sessions_.fail(channel, readable.error());
    sessions_.wait_for_queue(channel, *queue, std::move(command));
    paging_.request_page_in(*queue, true);
}

Done BasicMethods::run(ChannelState& channel, const amqp::BasicGet& method) {
    if (channel.session->leaving_since) return {};
    LVT_TRY_ASSIGN(const auto found, queue_methods_.find_readable(channel, method.queue));
    if (found->rules().is_table) return reserved_table(found->name);
    if (found->is_stream) return not_for_streams("basic.get", *found);
    if (!found->here) return remote_.get(channel, *found, method);
    Queue& queue = *found->here;
    if (queue.entry.settings.type == QueueType::quorum &&
        queue.entry.settings.single_active_consumer) {
        return AmqpError{
            ReplyCode::resource_locked,
            fmt::format(
                "cannot obtain access to locked queue '{}' in vhost '{}'. basic.get operations are "
                "not supported by {} queues with single active consumer",
                queue.entry.name,
                queue.entry.vhost->name(),
                core_.options.compatibility.quorum_type_in_get_refusal)};
    }
    queue_limits_.touch(queue);
    if (queue.needs_limit_checks && !core_.clock.is_held()) dispatcher_.drop_expired_for_get(queue);
    while (!dispatcher_.is_held_back(queue) && dispatcher_.drop_crashed(queue))
        core_.list_to_run(queue);
    if (queue.order.ready() == 0 || (!queue.behind && dispatcher_.withholds_from_get(queue))) {
        count_get_empty(queue, channel);
        sessions_.reply(channel, amqp::BasicGetEmpty{});
        return {};
    }
    if (!queue.order.has_first()) LVT_TRY(check_not_stopped(core_, queue));
    // The get fails, because the client would never send the ack that a delayed reply waits for.
    const std::uint64_t most = kGotShare * core_.options.unacked_bytes_max;
    if (!method.no_ack && most != 0 && sessions_.got_bytes() >= most &&
        channel.gets.count() >= kUnackedFree) {
        return basic_refused(
            fmt::format(
                "clients hold {} bytes by basic.get without an ack, and may hold {} (twice what "
                "unacked_memory_ratio leaves for consumers)",
                sessions_.got_bytes(),
                most));
    }
    const bool held_back = dispatcher_.is_held_back(queue);
    const auto awaits_commit = [&] {
        return !queue.is_first_committed() ||
               dispatcher_.awaits_attempt(queue, method.no_ack ? nullptr : &channel.gets);
    };
    const bool closed =
        !held_back && (!dispatcher_.may_deliver(queue) || consumers_.awaits_journal(queue) ||
                       (queue.order.has_first() && awaits_commit()));
    if (closed) {
        sessions_.park(channel, perform_again(channel, method), ParkReason::queue);
        dispatcher_.open(queue);
        core_.wait({core_.commits.ticket(), key_of(channel), Waiter::HeldReply{nullptr}});
        core_.commits.request();
        return {};
    }
    if (held_back || queue.behind || !queue.order.has_first()) {
        sessions_.wait_for_queue(channel, queue, perform_again(channel, method));
        if (!held_back) paging_.read_ahead(queue);
        return {};
    }
    deliver_to_get(channel, queue, method.no_ack);
    return {};
}

void BasicMethods::stop_deliveries(ChannelState& channel) {
    for (const auto& consumer : channel.consumers)
        if (consumer) consumer->session_credit = &no_credit_;
    if (channel.remote) remote_.stop_deliveries(channel);
}

void BasicMethods::resume_gets(Queue& queue) {
    for (const ChannelKey& key : std::exchange(queue.waiting_gets, {})) {
        if (ChannelState* const channel = sessions_.find_channel(key)) sessions_.resume(*channel);
    }
}

void BasicMethods::deliver_to_get(ChannelState& channel, Queue& queue, bool no_ack) {
    QueuedMessage entry = *queue.order.take();
    count_got(queue, channel, no_ack, entry.delivered);
    GotMessage got{channel.session->id, channel.id, entry.delivered, no_ack, 0, 0, MessagePtr{}};
    const bool always_shows = queue.entry.settings.type == QueueType::quorum &&
                              core_.options.compatibility.first_get_has_delivery_count;
    got.message = always_shows || shows_attempts(queue, entry) ? with_attempts(core_.pool, entry)
                                                               : as_seen(core_.pool, entry.message);
    if (queue.needs_limit_checks) {
        queue_limits_.drop_expired(queue, core_.wall_ms(), 0, true);
        // The new first message has its own expiry time, or is still on disk.
        core_.list_to_run(queue);
    }
    got.message_count = static_cast<std::uint32_t>(queue.order.ready());
    if (core_.any_traced) tracer_.on_delivered(channel, queue, *entry.message, entry.delivered);
    count_job(core_, *channel.session, *entry.message);
    const std::uint64_t ordinal = channel.next_ordinal++;
    if (no_ack) {
        free_id(core_, channel, queue.entry, *entry.message);
        core_.settle(queue, entry.seq, *entry.message);
        if (queue.persistent) channel.last_ticket = core_.commits.ticket();
    } else {
        queue.count_unacked(*entry.message);
        const bool was_delivered = std::exchange(entry.delivered, true);
        ++entry.delivery_count;
        hold_id(channel, 0, channel.gets.next_index(), queue.entry, *entry.message);
        got.index = channel.gets.push(
            {std::move(entry), queue.uid, 0, ordinal, core_.elapsed(), was_delivered});
    }
    core_.effects(channel.session->lane).push_back(std::move(got));
}

// ---- A channel's modes: flow, confirms, transactions and prefetch

namespace {

AmqpError wrong_mode(Bytes text) { return {ReplyCode::precondition_failed, std::move(text)}; }

}  // namespace

Done BasicMethods::run(ChannelState& channel, const amqp::ChannelFlow& method) {
    if (!method.active) return AmqpError{ReplyCode::not_implemented, "active=false"};
    sessions_.reply(channel, amqp::ChannelFlowOk{true});
    return {};
}

void BasicMethods::perform(ChannelState& channel, AwaitAttempt& /*command*/) {
    if (core_.commits.durable(channel.attempt_ticket))
        return sessions_.reply(channel, amqp::ChannelFlowOk{true});
    sessions_.pause(channel);
    auto reply = std::make_unique<amqp::Method>(amqp::ChannelFlowOk{true});
    core_.wait({channel.attempt_ticket, key_of(channel), Waiter::HeldReply{std::move(reply)}});
}

Done BasicMethods::run(ChannelState& channel, const amqp::AccessRequest&) {
    sessions_.reply(channel, amqp::AccessRequestOk{1});
    return {};
}

Done BasicMethods::run(ChannelState& channel, const amqp::ConfirmSelect& method) {
    if (channel.mode == ChannelMode::transaction) {
        return wrong_mode("cannot switch from tx to confirm mode");
    }
    channel.mode = ChannelMode::confirm;
    if (!method.nowait) sessions_.reply(channel, amqp::ConfirmSelectOk{});
    return {};
}

Done BasicMethods::run(ChannelState& channel, const amqp::TxSelect&) {
    if (channel.mode == ChannelMode::confirm) {
        return wrong_mode("cannot switch from confirm to tx mode");
    }
    channel.mode = ChannelMode::transaction;
    sessions_.reply(channel, amqp::TxSelectOk{});
    return {};
}

Done BasicMethods::run(ChannelState& channel, const amqp::TxCommit&) {
    if (channel.mode != ChannelMode::transaction) {
        return wrong_mode("channel is not transactional");
    }
    transactions_.commit(channel);
    return {};
}

Done BasicMethods::run(ChannelState& channel, const amqp::TxRollback&) {
    if (channel.mode != ChannelMode::transaction) {
        return wrong_mode("channel is not transactional");
    }
    channel.transaction = {};
    sessions_.reply(channel, amqp::TxRollbackOk{});
    return {};
}

void BasicMethods::set_prefetch(ChannelState& channel, std::uint16_t count, bool is_global) {
    if (is_global) {
        channel.credit.limit = count;
        consumers_.release(channel.credit, 0);
    } else {
        channel.prefetch = count;
    }
    if (channel.remote) remote_.qos(channel, amqp::BasicQos{0, count, is_global});
}

Done BasicMethods::run(ChannelState& channel, const amqp::BasicQos& method) {
    if (method.prefetch_size != 0) {
        return AmqpError{
            ReplyCode::not_implemented, fmt::format("prefetch_size!=0 ({})", method.prefetch_size)};
    }
    // If the feature is denied, the limit counts for each consumer, as in RabbitMQ.
    const bool is_global =
        method.global &&
        (method.prefetch_count == 0 ||
         use_deprecated(core_, *channel.session, DeprecatedFeature::global_qos, {}));
    // As in RabbitMQ, the client's own count also ends the configured limit of the whole channel.
    if (std::exchange(channel.has_default_limit, false) && !is_global)
        set_prefetch(channel, 0, true);
    set_prefetch(channel, method.prefetch_count, is_global);
    sessions_.reply(channel, amqp::BasicQosOk{});
    return {};
}

}  // namespace lvt::broker
