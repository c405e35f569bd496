// These functions count each event of a message in all statistics that show it: those of the queue,
// the channel, the virtual host and the broker.
#pragma once

#include "broker/core/api/message_stats.h"
#include "broker/core/context/session_state.h"
#include "broker/core/queue/queue.h"

namespace lvt::broker {

void count_published(
    BrokerStats& stats, const Route& route, ChannelState& channel, const Publish& command);
void count_unroutable(ChannelState& channel, bool mandatory);
void count_confirmed(ChannelState& channel, std::uint64_t count);
/// Counts a delivery to a consumer.
void count_consumed(Queue& queue, ChannelState& channel, bool no_ack, bool redelivered);
/// Undoes the count of a delivery that was never sent. `was_redelivered` is the flag that it had.
void count_taken_back(Queue& queue, ChannelState& channel, bool was_redelivered);
void count_got(Queue& queue, ChannelState& channel, bool no_ack, bool redelivered);
void count_get_empty(Queue& queue, ChannelState& channel);
void count_acked(Queue& queue, ChannelState& channel, std::uint64_t count);
/// Counts a direct reply. It passes no queue, and RabbitMQ counts it under classic queues.
void count_reply(ChannelState& channel);
void count_death(BrokerStats& stats, const Queue& queue, DeathReason reason);

}  // namespace lvt::broker
