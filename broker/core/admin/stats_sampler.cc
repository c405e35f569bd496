#include "broker/core/admin/stats_sampler.h"

#include <algorithm>
#include <functional>

namespace lvt::broker {

namespace {

/// Things looked at between two turns of the core: less than a tenth of a millisecond.
constexpr std::size_t kStepSize = 500;

/// The last minute, for what there may be many of.
constexpr StatsHistory::Tier kObjectTiers[] = {{kSampleInterval, 14}};
/// And the last hour.
constexpr StatsHistory::Tier kVhostTiers[] = {{kSampleInterval, 14}, {Milliseconds(60'000), 61}};
/// As RabbitMQ keeps them: ten minutes, an hour, eight hours, a day.
constexpr StatsHistory::Tier kBrokerTiers[] = {
    {kSampleInterval, 121},
    {Milliseconds(60'000), 61},
    {Milliseconds(600'000), 49},
    {Milliseconds(1'800'000), 49}};

/// Longer than the charts of a history whose steps are those of kObjectTiers.
constexpr Milliseconds kForgotten{70'000};

Milliseconds kept(std::span<const StatsHistory::Tier> tiers) {
    const StatsHistory::Tier& coarsest = tiers.back();
    return coarsest.step * static_cast<std::int64_t>(coarsest.rows);
}

}  // namespace

/// The numbers of a thing's readings, one behind the other.
class StatsSampler::Row {
public:
    Row(std::initializer_list<StatsReading> readings) {
        for (const StatsReading& one : readings)
            for (std::size_t i = 0; i < one.names.size(); ++i) values_[size_++] = one.values[i];
    }
    explicit Row(const QueueReading& queue) : Row({queue.lengths, queue.messages}) {}
    explicit Row(const VhostReading& vhost) : Row({vhost.messages, vhost.octets, vhost.lengths}) {}
    explicit Row(const BrokerReading& broker)
        : Row({broker.messages, broker.churn, broker.lengths}) {}

    std::span<const std::uint64_t> values() const { return {values_.data(), size_}; }
    bool is_last_of(const Sampled& sampled) const {
        const std::size_t known = sampled.last.size();
        return std::ranges::equal(values().first(known), sampled.last) &&
               std::ranges::all_of(values().subspan(known), std::logical_not());
    }
    void make_last_of(Sampled& sampled) const {
        if (!is_last_of(sampled)) sampled.last.assign(values().begin(), values().end());
    }

private:
    std::array<std::uint64_t, 2 * StatsReading::kNumbersMax> values_{};
    std::size_t size_ = 0;
};

/// Samples what the walk comes to.
class StatsSampler::See {
public:
    explicit See(StatsSampler& sampler) : sampler_(sampler) {}

    void session(SessionState& session) {
        sampler_.sample(session.sampled, Row{stats_of(session)}, kObjectTiers);
        for (const auto& [id, channel] : session.channels)
            sampler_.sample(channel->sampled, Row{stats_of(*channel)}, kObjectTiers);
    }
    void queue(QueueEntry& entry) {
        if (entry.here)
            sampler_.sample(entry.here->sampled, Row(stats_of(*entry.here)), kObjectTiers);
    }
    void exchange(VirtualHost& vhost, Exchange* exchange) {
        sampler_.sample(
            exchange ? exchange->sampled : vhost.default_exchange_sampled,
            Row{stats_of(vhost, exchange)},
            kObjectTiers);
    }
    void vhost(VirtualHost& vhost) {
        sampler_.sample(vhost.sampled, Row(stats_of(vhost)), kVhostTiers);
    }

private:
    StatsSampler& sampler_;
};

void StatsSampler::restore(const Topology& topology, const BrokerReading& broker) {
    for (const auto& [name, vhost] : topology.vhosts())
        Row(stats_of(*vhost)).make_last_of(vhost->sampled);
    Row(broker).make_last_of(broker_);
}

bool StatsSampler::walk(
    const ObjectWalk::Sessions& sessions, const Topology& topology, Milliseconds now) {
    if (!std::exchange(walking_, true)) {
        any_change_ = false;
        at_ = now;
        walk_ = {};
    }
    return !walk_.resume(sessions, topology, kStepSize, See(*this));
}

void StatsSampler::finish(const BrokerReading& broker, Milliseconds now) {
    sample(broker_, Row(broker), kBrokerTiers);
    walking_ = false;
    const bool idle_before = std::exchange(idle_, !any_change_);
    if (any_change_)
        next_ = now + kSampleInterval;
    else if (!idle_before)
        next_ = now + kForgotten;
    else
        next_.reset();
}

void StatsSampler::sample(
    Sampled& sampled, const Row& row, std::span<const StatsHistory::Tier> tiers) {
    if (row.is_last_of(sampled)) {
        if (sampled.history && sampled.history->last_at() + kept(tiers) <= at_)
            sampled.history.reset();
        return;
    }
    any_change_ = true;
    sampled.changed_at = at_;
    if (!sampled.history && histories_.open() < kHistoriesMax) {
        sampled.history = std::make_unique<StatsHistory>(row.values().size(), tiers, histories_);
        sampled.last.resize(row.values().size());
        sampled.history->record(at_ - kSampleInterval, sampled.last);
    }
    if (sampled.history) sampled.history->record(at_, row.values());
    row.make_last_of(sampled);
}

}  // namespace lvt::broker
