#include "broker/management/views/api_stats.h"

#include "broker/core/context/session_state.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/virtual_host.h"
#include "broker/management/views/totals.h"
#include "protocol/base/parse_number.h"

#include <boost/json/array.hpp>

#include <string>

namespace lvt::broker {

namespace json = boost::json;

namespace {

/// Nothing where it is not asked, or makes no sense.
std::optional<Milliseconds> seconds_of(const http::Query& query, const std::string& name) {
    const auto seconds = parse_number<std::int32_t>(query.text(name)).value_or(0);
    if (seconds <= 0) return std::nullopt;
    return Milliseconds(std::int64_t{seconds} * 1000);
}

std::optional<SampleRange> range_of(const http::Query& query, const std::string& prefix) {
    const auto age = seconds_of(query, prefix + "_age");
    const auto increment = seconds_of(query, prefix + "_incr");
    if (!age || !increment) return std::nullopt;
    return SampleRange{*age, *increment};
}

}  // namespace

StatsView StatsView::of(const http::Query& query, Time now) {
    return {
        now,
        range_of(query, "lengths"),
        range_of(query, "msg_rates"),
        range_of(query, "data_rates"),
        range_of(query, "node_stats")};
}

std::optional<SampleRange> StatsView::any() const {
    for (const auto& range : {node, messages, lengths, octets})
        if (range) return range;
    return std::nullopt;
}

void put_unremembered(
    json::object& out, std::string_view name, json::value value, const StatsView& view) {
    json::object details{{"rate", 0.0}};
    if (view.any()) {
        details["avg"] = value.to_number<double>();
        details["avg_rate"] = 0.0;
        details["samples"] =
            json::array{json::object{{"sample", value}, {"timestamp", view.now.wall.count()}}};
    }
    out[name] = std::move(value);
    out[std::string(name) + "_details"] = std::move(details);
}

void put_message_stats(json::object& out, const StatsReading& reading, const StatsView& view) {
    if (reading.any()) out["message_stats"] = stats_object(reading, view.now, view.messages);
}

void put_vhost_stats(json::object& out, const VirtualHost& host, const StatsView& view) {
    const VhostReading reading = stats_of(host);
    put_message_stats(out, reading.messages, view);
    add_stats(out, reading.lengths, view.now, view.lengths);
    add_stats(out, reading.octets, view.now, view.octets);
}

void put_broker_stats(json::object& out, const Core& core, const StatsView& view) {
    const BrokerReading reading = core.stats();
    const ObjectTotals totals = core.object_totals();
    out["message_stats"] = stats_object(reading.messages, view.now, view.messages);
    out["queue_totals"] = stats_object(reading.lengths, view.now, view.lengths);
    out["churn_rates"] = stats_object(reading.churn, view.now, view.any());
    out["object_totals"] = json::object{
        {"channels", totals.channels},
        {"connections", totals.connections},
        {"consumers", totals.consumers},
        {"exchanges", totals.exchanges},
        {"queues", totals.queues}};
}

void put_user_stats(
    json::object& out, const Core& core, const StatsView& view, ByteView user,
    const std::vector<Bytes>& vhosts) {
    const BrokerReading broker = core.stats();
    // All that there is to count, from 0.
    json::object messages = stats_object({.names = broker.messages.names}, view.now, view.messages);
    json::object lengths = stats_object({.names = broker.lengths.names}, view.now, view.lengths);
    ObjectTotals totals;
    for (const Bytes& name : vhosts) {
        const VirtualHost* const host = core.topology().find_vhost(name);
        if (!host) continue;
        const VhostReading reading = stats_of(*host);
        add_numbers(messages, stats_object(reading.messages, view.now, view.messages));
        add_numbers(lengths, stats_object(reading.lengths, view.now, view.lengths));
        totals.exchanges += host->exchanges().size() + 1;
        totals.queues += host->queues().size();
    }
    for (const auto& lane : core.sessions()) {
        for (const auto& session : lane) {
            if (!session || session->internal || session->user != user) continue;
            ++totals.connections;
            totals.channels += session->channels.size();
        }
    }
    out["message_stats"] = std::move(messages);
    out["queue_totals"] = std::move(lengths);
    out["churn_rates"] = stats_object(broker.churn, view.now, view.any());
    out["object_totals"] = json::object{
        {"channels", totals.channels},
        {"connections", totals.connections},
        {"exchanges", totals.exchanges},
        {"queues", totals.queues}};
}

}  // namespace lvt::broker
