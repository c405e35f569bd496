// Columns of queues, exchanges and bindings.
#include "broker/core/topology/virtual_host.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/listing_columns.h"
#include "broker/metrics/figures.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/json_fields.h"

#include <algorithm>

namespace lvt::broker {

namespace {

namespace json = boost::json;
using Context = ColumnContext;

json::value capacity(const QueueEntry& queue, const Context&) {
    if (contents_of(queue).consumers.empty()) return 0;
    return static_cast<double>(figures::capacity(queue));
}

/// With the heads of what is in memory where something is not.
std::uint64_t body_bytes_in_memory(const Queue& queue) {
    return std::min(queue.order.ready_body_bytes(), queue.order.resident_bytes()) +
           queue.unacked_body_bytes;
}

json::value none(const QueueEntry&, const Context&) { return ""; }

template <bool online>
json::value nodes(const QueueEntry& queue, const Context& context) {
    if (queue.settings.type == QueueType::classic && !queue.replicated) return "";
    return member_names(queue, context.pids, online);
}

/// As if the other nodes had a process for it, which is how RabbitMQ names mirrors.
template <bool synchronised>
json::value mirrors(const QueueEntry& queue, const Context& context) {
    if (!is_mirrored(queue)) return "";
    json::array out;
    for (const json::value& node : mirror_names(queue, synchronised))
        out.emplace_back(PidNames{std::string(node.get_string()), context.pids.creation}.of(queue));
    return out;
}

constexpr Column<QueueEntry> kQueueColumns[] = {
    {"name", [](auto& q) { return json_text(q.name); }},
    {"vhost", [](auto& q) { return json_text(q.vhost->name()); }},
    {"durable", [](auto& q) { return q.durable; }},
    {"auto_delete", [](auto& q) { return q.auto_delete; }},
    {"exclusive", [](auto& q) { return q.exclusive; }},
    {"arguments", [](auto& q) { return json_table(q.arguments); }},
    {"policy", [](auto& q) { return json_text(q.policy_name); }},
    {"operator_policy", [](auto& q) { return json_text(q.operator_policy_name); }},
    {"effective_policy_definition", [](auto& q) { return json_table(q.policy); }},
    {"pid", [](auto& q, auto& c) { return c.pids.of(q); }},
    {"owner_pid", [](auto& q, auto& c) { return q.owner ? c.pids.of(*q.owner) : json::string(); }},
    {"exclusive_consumer_pid",
     [](const QueueEntry& q, const Context& c) -> json::value {
         const Consumer* const consumer = exclusive_consumer(q);
         return consumer ? c.pids.of(*consumer->channel) : json::string();
     }},
    {"exclusive_consumer_tag",
     [](const QueueEntry& q, const Context&) -> json::value {
         const Consumer* const consumer = exclusive_consumer(q);
         return consumer ? json_text(consumer->tag) : json::string();
     }},
    {"messages", kFigure<figures::messages>},
    {"messages_ready", kFigure<figures::ready>},
    {"messages_unacknowledged", kFigure<figures::unacked>},
    {"messages_ready_ram", kFigure<figures::ready_in_memory>},
    {"messages_unacknowledged_ram", kFigure<figures::unacked>},
    {"messages_ram", kFigure<figures::in_memory>},
    {"messages_persistent", kFigure<figures::persistent>},
    {"messages_paged_out", kFigure<figures::paged_out>},
    {"message_bytes_ready", kFigure<figures::ready_body_bytes>},
    {"message_bytes_ram", [](auto& q) { return body_bytes_in_memory(contents_of(q)); }},
    {"message_bytes_persistent", kFigure<figures::persistent_body_bytes>},
    {"message_bytes", kFigure<figures::body_bytes>},
    {"message_bytes_unacknowledged", kFigure<figures::unacked_body_bytes>},
    {"head_message_timestamp",
     [](auto& q) {
         const auto written = head_timestamp(q);
         return written ? json::value(*written) : json::string();
     }},
    {"disk_reads", none},
    {"disk_writes", none},
    {"consumers", kFigure<figures::queue_consumers>},
    {"consumer_utilisation", capacity},
    {"consumer_capacity", capacity},
    {"memory", kFigure<figures::memory_bytes>},
    {"slave_pids", mirrors<false>},
    {"synchronised_slave_pids", mirrors<true>},
    {"mirror_pids", mirrors<false>},
    {"synchronised_mirror_pids", mirrors<true>},
    {"state", [](auto& queue) { return contents_of(queue).is_damaged() ? "damaged" : "running"; }},
    {"type", [](auto& q) { return json::string(queue_type_name(q.settings.type)); }},
    {"leader",
     [](const QueueEntry& q, const Context& c) -> json::value {
         const bool has_members = q.settings.type != QueueType::classic || q.replicated;
         return json::string(has_members ? c.pids.node : "");
     }},
    {"members", nodes<false>},
    {"online", nodes<true>},
};

constexpr Column<ExchangeRow> kExchangeColumns[] = {
    {"name", [](auto& e) { return e ? json_text(e->name()) : json::string(); }},
    {"type", [](auto& e) { return e ? e->type_name() : "direct"; }},
    {"durable", [](auto& e) { return !e || e->durable; }},
    {"auto_delete", [](auto& e) { return e && e->auto_delete; }},
    {"internal", [](auto& e) { return e && e->internal; }},
    {"arguments", [](auto& e) { return e ? json_table(e->arguments) : json::array{}; }},
    {"policy", [](auto& e) { return e ? json_text(e->policy_name) : json::string(); }},
    {"messages_delayed",
     [](auto& e, auto& c) {
         return e && e->delays ? json::value(messages_delayed(e, c)) : json::string();
     }},
};

constexpr Column<BindingRow> kBindingColumns[] = {
    {"source_name", [](auto& b) { return b.key ? json_text(b.source->name()) : json::string(); }},
    {"source_kind", [](auto&) { return "exchange"; }},
    {"destination_name",
     [](auto& b) { return json_text(b.key ? b.key->destination : b.queue->name); }},
    {"destination_kind", [](auto& b) { return !b.key || b.key->to_queue ? "queue" : "exchange"; }},
    {"routing_key", [](auto& b) { return json_text(b.key ? b.key->routing_key : b.queue->name); }},
    {"arguments",
     [](auto& b) { return b.key ? json_table(amqp::TableView(b.key->arguments)) : json::array{}; }},
};

}  // namespace

const Consumer* exclusive_consumer(const QueueEntry& queue) {
    const Queue& contents = contents_of(queue);
    if (!contents.has_exclusive_consumer || contents.consumers.empty()) return nullptr;
    return contents.consumers.all().front();
}

std::optional<std::uint64_t> head_timestamp(const QueueEntry& queue) {
    std::optional<std::uint64_t> timestamp;
    contents_of(queue).order.head().for_each_first([&](const Message& first) {
        if (const auto written = amqp::Properties(first.properties()).timestamp())
            timestamp = *written;
    });
    return timestamp;
}

std::uint64_t messages_delayed(const ExchangeRow& exchange, const ColumnContext& context) {
    std::uint64_t count = exchange->messages_delayed();
    if (!context.exchange_parts) return count;
    for (const json::object& part :
         context.exchange_parts->of(exchange.vhost->name(), exchange->name())) {
        const std::uint64_t more = count_field(part, "messages_delayed");
        // Every replica counts the same messages.
        count = exchange->replicates_delays() ? std::max(count, more) : count + more;
    }
    return count;
}

json::array member_names(const QueueEntry& queue, const PidNames& pids, bool online) {
    json::array out;
    if (!queue.shard) return {json::string(pids.node)};
    for (const ShardPlace::Member& member : queue.shard->members) {
        if (member.part == ShardPart::left) continue;
        // This node knows itself by another name than others do.
        if (member.id == queue.server)
            out.emplace_back(pids.node);
        else if (member.online || !online)
            out.emplace_back(json_text(member.name));
    }
    return out;
}

bool is_mirrored(const QueueEntry& queue) {
    return queue.settings.type == QueueType::classic &&
           (queue.replicated || queue.policy.find("ha-mode"));
}

json::array mirror_names(const QueueEntry& queue, bool synchronised) {
    json::array out;
    if (!queue.shard) return out;
    for (const ShardPlace::Member& member : queue.shard->members) {
        const bool keeps = member.part != ShardPart::left && member.id != queue.server;
        if (keeps && member.online && (member.votes || !synchronised))
            out.emplace_back(json_text(member.name));
    }
    return out;
}

template <>
std::span<const Column<QueueEntry>> columns() {
    return kQueueColumns;
}
template <>
std::span<const Column<ExchangeRow>> columns() {
    return kExchangeColumns;
}
template <>
std::span<const Column<BindingRow>> columns() {
    return kBindingColumns;
}

}  // namespace lvt::broker
