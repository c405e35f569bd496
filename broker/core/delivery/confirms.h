// Sends publisher confirms and returned messages to a client. Confirms of replicated and remote
// queues wait in remote/publish_confirms first.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/message_counts.h"
#include "broker/core/message/message_copy.h"

namespace lvt::broker {

/// Sends acks or nacks at once. Consecutive ones of a channel leave as one effect.
inline void send_confirms(
    CoreContext& core, ChannelState& channel, Waiter::ConfirmRun run, bool is_nack) {
    const SessionState& session = *channel.session;
    if (!is_nack) count_confirmed(channel, run.last - run.first + 1);
    EffectBatch& batch = core.effects(session.lane);
    auto* const last = batch.empty() ? nullptr : std::get_if<Confirm>(&batch.back());
    if (last && last->session == session.id && last->channel == channel.id &&
        last->nack == is_nack && last->last + 1 == run.first)
        last->last = run.last;
    else
        batch.push_back(Confirm{session.id, channel.id, is_nack, run.first, run.last});
}

/// Confirms a publish at once, or when the next journal commit is durable if the message is `stored`.
inline void confirm_publish(
    CoreContext& core, ChannelState& channel, std::uint64_t seqno, bool stored) {
    if (!stored) return send_confirms(core, channel, {seqno, seqno}, false);
    core.commits.request();
    core.waiters.add_confirm(core.commits.ticket(), key_of(channel), seqno);
}

inline void nack_publish(CoreContext& core, ChannelState& channel, std::uint64_t seqno) {
    core.effects(channel.session->lane).push_back(nack(channel, seqno));
}

/// Counts a publish that has reached no queue, and returns it to its client if it is mandatory.
inline void report_unroutable(
    CoreContext& core, ChannelState& channel, const MessagePtr& message, bool is_mandatory) {
    count_unroutable(channel, is_mandatory);
    if (!is_mandatory) return;
    const SessionState& session = *channel.session;
    core.effects(session.lane)
        .push_back(
            ReturnMessage{
                session.id, channel.id, amqp::ReplyCode::no_route, as_seen(core.pool, message)});
}

}  // namespace lvt::broker
