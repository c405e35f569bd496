// What happens to messages, counted wherever it is shown: at the queue, the channel, the virtual host and the broker.
#pragma once

#include "broker/core/api/message_stats.h"
#include "broker/core/context/session_state.h"
#include "broker/core/queue/queue.h"

namespace lvt::broker {

void count_published(
    BrokerStats& stats, const Route& route, ChannelState& channel, const Publish& command);
void count_unroutable(ChannelState& channel, bool mandatory);
void count_confirmed(ChannelState& channel, std::uint64_t count);
/// What a queue hands out; `no_ack` as the consumer or basic.get says.
void count_consumed(Queue& queue, ChannelState& channel, bool no_ack, bool redelivered);
/// It was never sent. `was_redelivered`: it was to be, with that flag.
void count_taken_back(Queue& queue, ChannelState& channel, bool was_redelivered);
void count_got(Queue& queue, ChannelState& channel, bool no_ack, bool redelivered);
void count_get_empty(Queue& queue, ChannelState& channel);
void count_acked(Queue& queue, ChannelState& channel, std::uint64_t count);
/// A direct reply. No queue has it; RabbitMQ counts it with the classic ones.
void count_reply(ChannelState& channel);
void count_death(BrokerStats& stats, const Queue& queue, DeathReason reason);

}  // namespace lvt::broker
