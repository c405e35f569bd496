// Counts with their rates and samples, as the HTTP API shows them. The core's thread only.
#pragma once

#include "broker/core/core.h"
#include "broker/metrics/stats_json.h"
#include "protocol/http/path.h"

#include <boost/json/object.hpp>

#include <optional>
#include <vector>

namespace lvt::broker {

class VirtualHost;

/// The moment that counts are shown for, and how far back samples are asked.
struct StatsView {
    Time now = {};
    std::optional<SampleRange> lengths = {};
    std::optional<SampleRange> messages = {};
    std::optional<SampleRange> octets = {};
    std::optional<SampleRange> node = {};

    /// The first that is asked for: for numbers that are of no kind of their own.
    std::optional<SampleRange> any() const;
    /// `lengths_age` and `lengths_incr`, `msg_rates_...`, `data_rates_...` and `node_stats_...`, in seconds.
    static StatsView of(const http::Query& query, Time now);
};

/// Puts a number and its `..._details`, where nobody remembers how it was a while ago: its rate is 0, and it has one sample where samples are asked for.
void put_unremembered(
    boost::json::object& out, std::string_view name, boost::json::value value,
    const StatsView& view);

/// message_stats, where there are any.
void put_message_stats(
    boost::json::object& out, const StatsReading& reading, const StatsView& view);
/// message_stats, lengths and octets of a virtual host.
void put_vhost_stats(boost::json::object& out, const VirtualHost& host, const StatsView& view);
/// message_stats, queue_totals, object_totals and churn_rates of all.
void put_broker_stats(boost::json::object& out, const Core& core, const StatsView& view);
/// The same of one user: of what is in these virtual hosts, and of its own connections. Consumers are not counted, as in RabbitMQ.
void put_user_stats(
    boost::json::object& out, const Core& core, const StatsView& view, ByteView user,
    const std::vector<Bytes>& vhosts);

}  // namespace lvt::broker
