// The columns of rabbitmqctl's list_... verbs, read from the core's state. The core's thread only.
#pragma once

#include "broker/core/context/permission_check.h"
#include "broker/core/context/session_state.h"
#include "broker/core/queue/queue.h"
#include "broker/core/topology/exchange.h"
#include "broker/management/views/api_stats.h"
#include "broker/management/views/exchange_parts.h"
#include "broker/management/views/pid_names.h"

#include <boost/json/array.hpp>
#include <boost/json/value.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <unordered_map>

namespace lvt::broker {

/// What columns are made with.
struct ColumnContext {
    const PidNames& pids;
    StatsView stats = {};
    /// This is Core::elapsed() at the time of `stats`.
    Milliseconds elapsed{0};
    /// By ChannelState::incarnation; filled where it is asked for.
    std::unordered_map<std::uint64_t, std::uint64_t> unconfirmed = {};
    /// Publishers are held back.
    bool alarm = false;
    /// It is null unless other members were asked what they count of the exchanges.
    std::shared_ptr<const ExchangeParts> exchange_parts = {};
    /// What the user who asks may do with queues and exchanges of a name; set where it is asked for.
    std::function<bool(const VirtualHost& vhost, Right right, ByteView name)> may = {};
};

/// The nodes that keep a queue which this node serves, or those of them that can be reached.
boost::json::array member_names(const QueueEntry& queue, const PidNames& pids, bool online);
/// What RabbitMQ's mirrored queues are here: a classic queue that several nodes keep, or that a policy wants so.
bool is_mirrored(const QueueEntry& queue);
/// The nodes that keep it beside this one, which serves it, and can be reached; of these those that have all messages where `synchronised`.
boost::json::array mirror_names(const QueueEntry& queue, bool synchronised);

/// Returns the queue's consumer if that is exclusive, and otherwise null.
const Consumer* exclusive_consumer(const QueueEntry& queue);
/// Returns the timestamp that the publisher gave the first ready message, in seconds.
std::optional<std::uint64_t> head_timestamp(const QueueEntry& queue);

/// Adapts a lambda without captures. It takes a row, and the context if it needs that.
template <class Read, class Row>
boost::json::value read_cell(const Row& row, const ColumnContext& context) {
    if constexpr (std::is_invocable_v<Read, const Row&>)
        return boost::json::value(Read()(row));
    else
        return boost::json::value(Read()(row, context));
}

template <class Row>
struct Column {
    using Value = boost::json::value (*)(const Row& row, const ColumnContext& context);

    constexpr Column(std::string_view title, Value function) : name(title), value(function) {}
    template <class Read, class = std::enable_if_t<std::is_class_v<Read>>>
    constexpr Column(std::string_view title, Read) : Column(title, &read_cell<Read, Row>) {}

    std::string_view name;
    Value value;
};

/// Turns a function of metrics/figures.h into the reader of a column.
template <auto Figure>
inline constexpr auto kFigure = [](const auto& row) { return Figure(row); };

/// One binding; `key` null stands for the default exchange's binding of `queue`.
struct BindingRow {
    const Exchange* source = nullptr;
    const BindingKey* key = nullptr;
    const QueueEntry* queue = nullptr;
    const VirtualHost* vhost = nullptr;
};

struct ConsumerRow {
    const QueueEntry& queue;
    const Consumer& consumer;
};

/// A null exchange stands for the default one.
struct ExchangeRow {
    const Exchange* exchange = nullptr;
    const VirtualHost* vhost = nullptr;

    explicit operator bool() const { return exchange != nullptr; }
    const Exchange* operator->() const { return exchange; }
};

/// Counts the messages that wait in a delaying exchange, on all nodes that were asked.
std::uint64_t messages_delayed(const ExchangeRow& exchange, const ColumnContext& context);

/// "[::1]:5672" -> "::1", 5672.
struct HostAndPort {
    explicit HostAndPort(ByteView text);

    ByteView host;
    unsigned port = 0;
};

/// "127.0.0.1:53211 -> 127.0.0.1:5672".
std::string connection_name(const SessionState& session);
/// The same and " (1)".
std::string channel_name(const ChannelState& channel);

// All that there are, by Row.
template <class Row>
std::span<const Column<Row>> columns();
template <>
std::span<const Column<QueueEntry>> columns();
template <>
std::span<const Column<ExchangeRow>> columns();
template <>
std::span<const Column<BindingRow>> columns();
template <>
std::span<const Column<SessionState>> columns();
template <>
std::span<const Column<ChannelState>> columns();
template <>
std::span<const Column<ConsumerRow>> columns();

}  // namespace lvt::broker
