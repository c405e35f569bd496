#include "broker/core/admin/stats_reading.h"

#include "broker/core/context/session_state.h"
#include "broker/core/topology/topology.h"

#include <algorithm>

namespace lvt::broker {

namespace {

using std::string_view_literals::operator""sv;

constexpr std::array kQueueMessages = {
    "ack"sv,
    "deliver"sv,
    "deliver_get"sv,
    "deliver_no_ack"sv,
    "get"sv,
    "get_empty"sv,
    "get_no_ack"sv,
    "publish"sv,
    "redeliver"sv};
constexpr std::array kMessages = {
    "ack"sv,
    "confirm"sv,
    "deliver"sv,
    "deliver_get"sv,
    "deliver_no_ack"sv,
    "drop_unroutable"sv,
    "get"sv,
    "get_empty"sv,
    "get_no_ack"sv,
    "publish"sv,
    "redeliver"sv,
    "return_unroutable"sv};
constexpr std::array kBrokerMessages = {
    "ack"sv,
    "confirm"sv,
    "deliver"sv,
    "deliver_get"sv,
    "deliver_no_ack"sv,
    "disk_reads"sv,
    "disk_writes"sv,
    "drop_unroutable"sv,
    "get"sv,
    "get_empty"sv,
    "get_no_ack"sv,
    "publish"sv,
    "redeliver"sv,
    "return_unroutable"sv};
constexpr std::array kLengths = {"messages"sv, "messages_ready"sv, "messages_unacknowledged"sv};
constexpr std::array kExchange = {"publish_in"sv, "publish_out"sv};
constexpr std::array kOctets = {"recv_oct"sv, "send_oct"sv};
constexpr std::array kChurn = {
    "channel_closed"sv,
    "channel_created"sv,
    "connection_closed"sv,
    "connection_created"sv,
    "queue_created"sv,
    "queue_declared"sv,
    "queue_deleted"sv};

template <std::size_t N>
StatsReading reading(
    const std::array<std::string_view, N>& names, const std::array<std::uint64_t, N>& values,
    const Sampled& sampled, std::size_t first_column = 0) {
    static_assert(N <= StatsReading::kNumbersMax);
    StatsReading out{names, {}, sampled.history.get(), first_column, sampled.last};
    std::copy(values.begin(), values.end(), out.values.begin());
    return out;
}

StatsReading lengths(const QueueTotals& totals, const Sampled& sampled, std::size_t first_column) {
    return reading(
        kLengths,
        {totals.messages_ready + totals.messages_unacknowledged,
         totals.messages_ready,
         totals.messages_unacknowledged},
        sampled,
        first_column);
}

StatsReading messages(const PublishStats& p, const DeliveryStats& d, const Sampled& sampled) {
    return reading(
        kMessages,
        {d.ack,
         p.confirm,
         d.deliver,
         d.deliver_get(),
         d.deliver_no_ack,
         p.drop_unroutable,
         d.get,
         d.get_empty,
         d.get_no_ack,
         p.publish,
         d.redeliver,
         p.return_unroutable},
        sampled);
}

std::uint64_t live_octets(
    const VirtualHost& vhost, std::atomic<std::uint64_t> ConnectionStats::*direction) {
    std::uint64_t sum = 0;
    for (const SessionState* const session : vhost.sessions)
        sum += ((*session->stats).*direction).load(std::memory_order_relaxed);
    return sum;
}

}  // namespace

QueueReading stats_of(const Queue& queue) {
    const DeliveryStats& d = queue.stats.deliveries;
    return {
        reading(
            kQueueMessages,
            {d.ack,
             d.deliver,
             d.deliver_get(),
             d.deliver_no_ack,
             d.get,
             d.get_empty,
             d.get_no_ack,
             queue.stats.publish,
             d.redeliver},
            queue.sampled,
            kLengths.size()),
        lengths({listed_ready(queue), queue.unacked}, queue.sampled, 0)};
}

StatsReading stats_of(const VirtualHost& vhost, const Exchange* exchange) {
    const ExchangeStats& stats = exchange ? exchange->stats : vhost.default_exchange_stats;
    return reading(
        kExchange,
        {stats.publish_in, stats.publish_out},
        exchange ? exchange->sampled : vhost.default_exchange_sampled);
}

StatsReading stats_of(const ChannelState& channel) {
    return messages(channel.stats.publishes, channel.stats.deliveries, channel.sampled);
}

StatsReading stats_of(const SessionState& session) {
    return reading(
        kOctets,
        {session.stats->recv_oct.load(std::memory_order_relaxed),
         session.stats->send_oct.load(std::memory_order_relaxed)},
        session.sampled);
}

VhostReading stats_of(const VirtualHost& vhost) {
    const VhostStats& stats = vhost.stats;
    return {
        messages(stats.publishes, stats.all_deliveries(), vhost.sampled),
        lengths(vhost.totals, vhost.sampled, kMessages.size() + kOctets.size()),
        reading(
            kOctets,
            {stats.closed_recv_oct + live_octets(vhost, &ConnectionStats::recv_oct),
             stats.closed_send_oct + live_octets(vhost, &ConnectionStats::send_oct)},
            vhost.sampled,
            kMessages.size())};
}

BrokerReading stats_of(const Topology& topology, const BrokerStats& stats, const Sampled& sampled) {
    VhostStats all = stats.deleted_vhosts;
    QueueTotals totals;
    for (const auto& [name, vhost] : topology.vhosts()) {
        all += vhost->stats;
        totals.messages_ready += vhost->totals.messages_ready;
        totals.messages_unacknowledged += vhost->totals.messages_unacknowledged;
    }
    const PublishStats& p = all.publishes;
    const DeliveryStats d = all.all_deliveries();
    return {
        reading(
            kBrokerMessages,
            {d.ack,
             p.confirm,
             d.deliver,
             d.deliver_get(),
             d.deliver_no_ack,
             stats.disk_reads,
             stats.disk_writes,
             p.drop_unroutable,
             d.get,
             d.get_empty,
             d.get_no_ack,
             p.publish,
             d.redeliver,
             p.return_unroutable},
            sampled),
        lengths(totals, sampled, kBrokerMessages.size() + kChurn.size()),
        reading(
            kChurn,
            {stats.channels.closed,
             stats.channels.opened,
             stats.connections.closed,
             stats.connections.opened,
             stats.queues_created,
             stats.queues_declared,
             stats.queues_deleted},
            sampled,
            kBrokerMessages.size())};
}

bool StatsReading::any() const {
    return std::any_of(values.begin(), values.begin() + names.size(), [](std::uint64_t value) {
        return value != 0;
    });
}

std::uint64_t StatsReading::value(std::string_view name) const {
    const auto found = std::find(names.begin(), names.end(), name);
    ASSERT(found != names.end());
    return values[static_cast<std::size_t>(found - names.begin())];
}

std::uint64_t StatsReading::sample(std::size_t nth, Milliseconds when, Milliseconds now) const {
    if (when >= now) return values[nth];
    if (history) return history->value_between(first_column + nth, when, now, values[nth]);
    return first_column + nth < last.size() ? last[first_column + nth] : 0;
}

double StatsReading::rate(std::size_t nth, Milliseconds now) const {
    const auto base = history ? history->rate_base(now) : std::nullopt;
    if (!base) return 0;
    constexpr double kMillisecondsInASecond = 1000;
    const double seconds =
        std::max(1.0, static_cast<double>((now - *base).count()) / kMillisecondsInASecond);
    const std::uint64_t before = history->value_at(first_column + nth, *base);
    return static_cast<double>(static_cast<std::int64_t>(values[nth] - before)) / seconds;
}

}  // namespace lvt::broker
