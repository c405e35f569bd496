#include "broker/core/context/message_counts.h"

namespace lvt::broker {

namespace {

/// Calls count(DeliveryStats&) for the queue, the channel and the virtual host.
template <class Count>
void count_everywhere(Queue& queue, ChannelState& channel, Count count) {
    count(queue.stats.deliveries);
    count(channel.stats.deliveries);
    count(queue.entry.vhost->stats.of(queue.entry.settings.type));
}

}  // namespace

void count_published(
    BrokerStats& stats, const Route& route, ChannelState& channel, const Publish& command) {
    const std::uint64_t queues = route.size();
    if (channel.stats.publishes.publish++ == 0 && !channel.session->internal)
        channel.counted_as_publisher.emplace(stats.publishers);
    VhostStats& vhost = channel.session->vhost->stats;
    ++vhost.publishes.publish;
    vhost.received_confirm += command.publish_seqno != 0;
    vhost.routed += queues;
    if (route.stats) {
        ++route.stats->publish_in;
        route.stats->publish_out += queues;
    }
    stats.sizes.count(command.message->body().size());
}

void count_unroutable(ChannelState& channel, bool mandatory) {
    const auto counter =
        mandatory ? &PublishStats::return_unroutable : &PublishStats::drop_unroutable;
    ++(channel.stats.publishes.*counter);
    // The virtual host is null if it has been deleted.
    if (VirtualHost* const vhost = channel.session->vhost) ++(vhost->stats.publishes.*counter);
}

void count_confirmed(ChannelState& channel, std::uint64_t count) {
    channel.stats.publishes.confirm += count;
    // The virtual host is null if it has been deleted.
    if (VirtualHost* const vhost = channel.session->vhost) vhost->stats.publishes.confirm += count;
}

void count_consumed(Queue& queue, ChannelState& channel, bool no_ack, bool redelivered) {
    count_everywhere(queue, channel, [=](DeliveryStats& stats) {
        ++(no_ack ? stats.deliver_no_ack : stats.deliver);
        stats.redeliver += redelivered;
    });
}

void count_taken_back(Queue& queue, ChannelState& channel, bool was_redelivered) {
    count_everywhere(queue, channel, [=](DeliveryStats& stats) {
        --stats.deliver;
        stats.redeliver -= was_redelivered;
    });
}

void count_got(Queue& queue, ChannelState& channel, bool no_ack, bool redelivered) {
    count_everywhere(queue, channel, [=](DeliveryStats& stats) {
        ++(no_ack ? stats.get_no_ack : stats.get);
        stats.redeliver += redelivered;
    });
}

void count_get_empty(Queue& queue, ChannelState& channel) {
    count_everywhere(queue, channel, [](DeliveryStats& stats) { ++stats.get_empty; });
}

void count_acked(Queue& queue, ChannelState& channel, std::uint64_t count) {
    count_everywhere(queue, channel, [=](DeliveryStats& stats) { stats.ack += count; });
}

void count_reply(ChannelState& channel) {
    ++channel.stats.deliveries.deliver_no_ack;
    ++channel.session->vhost->stats.of(QueueType::classic).deliver_no_ack;
}

void count_death(BrokerStats& stats, const Queue& queue, DeathReason reason) {
    const QueueSettings& settings = queue.entry.settings;
    const std::size_t way = settings.keeps_deaths() ? 2 : settings.dead_letter_exchange ? 1 : 0;
    ++stats.dead_lettered[static_cast<std::size_t>(reason)][static_cast<std::size_t>(settings.type)]
                         [way];
}

}  // namespace lvt::broker
