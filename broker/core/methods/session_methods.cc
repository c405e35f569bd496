#include "broker/core/methods/session_methods.h"

#include "broker/core/context/access_waits.h"
#include "broker/core/context/client_limits.h"
#include "broker/core/context/session_events.h"
#include "broker/core/context/sessions.h"
#include "broker/core/definitions/cluster_changes.h"
#include "broker/core/definitions/service.h"
#include "broker/core/delivery/consumers.h"
#include "broker/core/delivery/direct_replies.h"
#include "broker/core/delivery/requeue.h"
#include "broker/core/methods/basic_methods.h"
#include "broker/core/methods/transactions.h"
#include "broker/core/remote/remote_queues.h"

#include <algorithm>

namespace lvt::broker {

using amqp::AmqpError;
using amqp::ReplyCode;

void SessionMethods::perform(LaneIndex lane, OpenVhost& command) {
    VhostRequest& request = *command.request;
    SessionState* const session = sessions_.find(lane, command.session);
    if (!session || session->closing) return;
    const auto refuse = [&](ReplyCode code, Bytes text) {
        // Commands that follow this one have no virtual host to run in.
        session->closing = true;
        core_.effects(lane).push_back(
            SessionFailed{
                session->id,
                AmqpError{
                    code,
                    std::move(text),
                    amqp::ConnectionOpen::kClassId,
                    amqp::ConnectionOpen::kMethodId,
                    true}});
    };
    if (core_.is_out_of_service) return refuse(ReplyCode::connection_forced, kOutOfService);
    VirtualHost* const vhost = core_.topology.find_vhost(request.vhost);
    if (!vhost) {
        // Some clients derive an empty name from amqp://HOST/, and others from amqp://HOST//.
        const char* const remedy =
            request.vhost.empty() ? ": its name is empty; a URL ends with /%2F for the one named /"
                                  : "";
        return refuse(
            ReplyCode::not_allowed, fmt::format("vhost {} not found{}", request.vhost, remedy));
    }
    const Done limits = client_limits_.check_connection(*session, *vhost);
    if (limits.has_error()) return refuse(limits.error().code, limits.error().text);
    const Done permission = check_vhost_right(core_.topology, *session, request.vhost);
    if (session->access && session->access->lacks_answer()) return;
    if (permission.has_error()) return refuse(permission.error().code, permission.error().text);
    if (core_.stopping) {
        return refuse(
            ReplyCode::connection_forced,
            "broker forced connection closure with reason 'shutdown'");
    }
    const std::uint64_t size = connection_size(request.client_properties, request.tls != nullptr);
    if (!sessions_.is_always_admitted(*session)) {
        if (const Done fits = core_.pinned.check_client(size); fits.has_error())
            return refuse(ReplyCode::not_allowed, "connection refused: " + fits.error().text);
    }
    core_.pinned.charge_client(session->memory, size);
    sessions_.join(*session, *vhost);
    session->client_properties = std::move(request.client_properties);
    session->client_id = std::move(request.client_id);
    session->tls = std::move(request.tls);
    session->channel_max = request.channel_max;
    session->frame_max = request.frame_max;
    session->heartbeat_s = request.heartbeat_s;
    log_connection_event(core_.events, *session, true);
    if (channels_limited(core_, *session))
        core_.effects(lane).push_back(LimitChannels{session->id, true});
    core_.effects(lane).push_back(VhostOpened{session->id});
}

void SessionMethods::perform(LaneIndex lane, OpenChannel& command) {
    SessionState* const session = sessions_.find(lane, command.session);
    if (!session || session->closing) return;
    // A lane may use a number again as soon as it has sent the close.
    ChannelState* const closed = session->channel(command.channel);
    if (closed && sessions_.deferred(*closed, command)) return;
    std::list<DeferredCommand> later;
    if (closed) later = sessions_.retire_channel(*closed);
    const Done limit = command.is_exempt ? Done() : client_limits_.check_channel(*session);
    if (limit.has_error()) return sessions_.dismiss(*session, limit.error());
    sessions_.order().end_loss(sender_of(*session, command.channel));
    ChannelState& opened = sessions_.add_channel(*session, command.channel);
    opened.is_exempt = command.is_exempt;
    opened.renews_queue = command.renews_queue;
    session->has_exempt_channels |= command.is_exempt;
    if (!session->traits.chooses_prefetch) {
        opened.prefetch = core_.options.default_prefetch;
        opened.credit.limit = core_.options.default_global_prefetch;
        opened.has_default_limit = opened.credit.limit != 0;
    }
    if (command.answer) sessions_.reply(opened, amqp::ChannelOpenOk{});
    opened.deferred = std::move(later);
    sessions_.run_deferred(opened);
}

void SessionMethods::perform(LaneIndex lane, CloseChannel& command) {
    ChannelState* const channel = sessions_.addressed(lane, command.session, command.channel);
    if (!channel) {
        // The core has just failed the channel.
        core_.effects(lane).push_back(ChannelClosed{command.session, command.channel});
        return;
    }
    if (command.is_forced) channel->ended_by = EndedBy::broker;
    if (sessions_.deferred(*channel, command)) return basic_.stop_deliveries(*channel);
    if (!channel->held_acks.empty()) {
        sessions_.park(*channel, std::move(command), ParkReason::acks);
        return basic_.stop_deliveries(*channel);
    }
    if (!requeue_.return_most(*channel, command.progress))
        return sessions_.yield(*channel, std::move(command));
    tear_down(*channel, command.progress);
    const Ticket ticket = channel->last_ticket;
    if (channel->remote &&
        remote_.ends_elsewhere(*channel, {ticket, key_of(*channel), Waiter::ChannelDone{}}))
        return;
    if (!core_.options.close_barrier || core_.commits.durable(ticket))
        return sessions_.finish_channel(key_of(*channel));
    // The channel stays registered until the commit, for the confirms that precede close-ok.
    core_.commits.request();
    core_.wait({ticket, key_of(*channel), Waiter::ChannelDone{}});
}

void SessionMethods::perform(LaneIndex lane, PublishDiscarded& command) {
    if (const SessionState* const session = sessions_.find(lane, command.session))
        sessions_.order().begin_loss(sender_of(*session, command.channel));
}

void SessionMethods::perform(LaneIndex lane, ErrorAnswered& command) {
    if (const SessionState* const session = sessions_.find(lane, command.session))
        sessions_.order().end_loss(sender_of(*session, command.channel));
}

void SessionMethods::perform(LaneIndex lane, CloseSession& command) {
    SessionState* const session = sessions_.find(lane, command.session);
    if (!session) {
        core_.effects(lane).push_back(SessionClosed{command.session});
        return;
    }
    const auto yield = [&](CloseSession rest) { sessions_.yield_close(*session, std::move(rest)); };
    if (session->waits_for_turn) return yield(std::move(command));
    if (sessions_.is_busy(*session)) return sessions_.park_close(*session, std::move(command));
    if (session->access) {
        session->access->before_vhost.clear();
        session->access->parked.clear();
    }
    if (core_.client_work.is_over()) return yield(std::move(command));
    core_.client_work.add_end();
    for (const auto& [id, channel] : session->channels) {
        if (!requeue_.return_most(*channel, command.progress)) return yield(std::move(command));
    }
    session->closing = true;
    Ticket ticket;
    for (auto& [id, channel] : session->channels) {
        std::vector<SlotProgress> progress;
        for (const SlotProgress& slot : command.progress) {
            if (slot.channel == id) progress.push_back(slot);
        }
        tear_down(*channel, progress);
        ticket = std::max(ticket, channel->last_ticket);
    }
    while (!session->exclusive_queues.empty()) {
        if (core_.client_work.is_over()) return yield({command.session, {}});
        core_.client_work.add_method();
        const storage::QueueUid uid = session->exclusive_queues.back();
        if (QueueEntry* const queue = core_.topology.find_entry(uid)) {
            if (core_.observer) core_.observer->on_unused(*queue, "exclusive");
            changes_.delete_queue(*queue);
        }
        // In a cluster the queue is deleted later, and must not refer to the session until then.
        if (QueueEntry* const still = core_.topology.find_entry(uid)) still->owner = nullptr;
        if (!session->exclusive_queues.empty() && session->exclusive_queues.back() == uid)
            session->exclusive_queues.pop_back();
    }
    // The close waits for the deletions, so that another connection can then declare the queues.
    if (session->last_proposal > changes_.last_answered())
        return sessions_.park_close(*session, {command.session, {}});
    finish_session(*session, ticket);
}

void SessionMethods::finish_session(SessionState& session, Ticket ticket) {
    const ChannelKey key{session.lane, session.id, {}};
    if (core_.clustered() && remote_.ends_elsewhere(session, ticket)) return;
    if (!core_.options.close_barrier || core_.commits.durable(ticket))
        return sessions_.forget_session(key);
    // The channels stay registered until the commit, for the confirms that precede close-ok.
    core_.commits.request();
    core_.wait({ticket, key, Waiter::SessionDone{}});
}

void SessionMethods::perform(LaneIndex lane, DeliveriesTaken& command) {
    SessionState* const session = sessions_.find(lane, command.session);
    if (!session) return;
    consumers_.release(session->delivery_credit, command.bytes);
    if (session->remote) remote_.grant(*session, command.bytes);
}

void SessionMethods::tear_down(ChannelState& channel, const std::vector<SlotProgress>& progress) {
    if (!std::exchange(channel.close_logged, true) && channel.session->vhost)
        log_channel_event(core_.events, channel, false);
    // Its client has finished with it, so it no longer counts while the broker waits for its end.
    channel.is_exempt = channel.session->has_exempt_channels = true;
    if (channel.reply_slot) replies_.forget(channel);
    if (channel.transaction.under_way) transactions_.finish_at_once();
    // A commit has begun but not applied its acks, and a closing client learns of no channel error.
    if (channel.transaction.answers && !channel.transaction.settles.empty() &&
        channel.session->stats->awaits_close_ok)
        sessions_.deny_close(key_of(channel), kAcksInDoubt);
    channel.transaction = {};
    channel.held_acks.clear();
    if (channel.remote) remote_.close(channel, progress);
    if (channel.consumers.empty() && channel.gets.count() == 0) return;
    std::vector<std::optional<DeliveryIndex>> encoded_by_slot(channel.consumers.size());
    for (const SlotProgress& entry : progress) {
        if (entry.slot < encoded_by_slot.size()) encoded_by_slot[entry.slot] = entry.encoded;
    }
    const auto encoded = [&](ConsumerSlot slot, const UnackedList& list) {
        return encoded_by_slot[slot].value_or(list.next_index());
    };
    std::vector<storage::QueueUid> lost;
    for (auto& consumer : channel.consumers) {
        if (!consumer || !consumer->queue) continue;
        consumer->queue->consumers.remove(*consumer);
        lost.push_back(consumer->queue->uid);
    }
    std::sort(lost.begin(), lost.end());
    lost.erase(std::unique(lost.begin(), lost.end()), lost.end());
    for (auto& consumer : channel.consumers) {
        if (!consumer) continue;
        (void)consumers_.remove(*consumer);
        requeue_.return_all(channel, consumer->unacked, encoded(consumer->slot, consumer->unacked));
        consumer.reset();
    }
    requeue_.return_all(channel, channel.gets, channel.gets.next_index());
    for (const storage::QueueUid uid : lost) {
        if (Queue* const queue = core_.topology.find_queue(uid)) basic_.queue_lost_consumer(*queue);
        // The client's next connection must not meet the deletion of the queue and its exchanges.
        const QueueEntry* const still = core_.topology.find_entry(uid);
        if (still && still->is_judged && !core_.stopping)
            changes_.await_proposals(*channel.session);
    }
}

}  // namespace lvt::broker
