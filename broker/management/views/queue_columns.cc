// Columns of queues, exchanges and bindings.
#include "broker/core/topology/virtual_host.h"
#include "broker/management/json/json_values.h"
#include "broker/management/views/listing_columns.h"
#include "protocol/amqp/properties.h"

#include <algorithm>

namespace lvt::broker {

namespace {

namespace json = boost::json;
using Context = ColumnContext;

const Consumer* exclusive_consumer_column(const Queue& queue) {
    if (!queue.has_exclusive_consumer || queue.consumers.empty()) return nullptr;
    return queue.consumers.all().front();
}

/// The share of messages that would go out at once: nothing waits, or somebody has room.
json::value capacity(const QueueEntry& entry, const Context&) {
    const Queue& queue = contents_of(entry);
    if (queue.consumers.empty()) return 0;
    return queue.order.ready() == 0 || queue.consumers.waits() ? 1.0 : 0.0;
}

std::uint64_t in_memory(const Queue& queue) {
    return listed_ready(queue) - queue.order.absent_count();
}

std::uint64_t messages(const Queue& queue) { return listed_ready(queue) + queue.unacked; }

std::uint64_t body_bytes(const Queue& queue) {
    return queue.order.ready_body_bytes() + queue.unacked_body_bytes;
}

/// With the heads of what is in memory where something is not.
std::uint64_t body_bytes_in_memory(const Queue& queue) {
    return std::min(queue.order.ready_body_bytes(), queue.order.resident_bytes()) +
           queue.unacked_body_bytes;
}

/// With their heads where some messages are transient.
std::uint64_t persistent_body_bytes(const Queue& queue) {
    return std::min(body_bytes(queue), queue.persistents.bytes);
}

/// What the publisher wrote into the first ready message, in seconds.
json::value head_timestamp(const QueueEntry& entry, const Context&) {
    json::value out = "";
    contents_of(entry).order.head().for_each_first([&](const Message& first) {
        if (const auto written = amqp::Properties(first.properties()).timestamp()) out = *written;
    });
    return out;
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
         const Consumer* const consumer = exclusive_consumer_column(contents_of(q));
         return consumer ? c.pids.of(*consumer->channel) : json::string();
     }},
    {"exclusive_consumer_tag",
     [](const QueueEntry& q, const Context&) -> json::value {
         const Consumer* const consumer = exclusive_consumer_column(contents_of(q));
         return consumer ? json_text(consumer->tag) : json::string();
     }},
    {"messages", [](auto& q) { return messages(contents_of(q)); }},
    {"messages_ready", [](auto& q) { return listed_ready(contents_of(q)); }},
    {"messages_unacknowledged", [](auto& q) { return std::uint64_t{contents_of(q).unacked}; }},
    {"messages_ready_ram", [](auto& q) { return in_memory(contents_of(q)); }},
    {"messages_unacknowledged_ram", [](auto& q) { return std::uint64_t{contents_of(q).unacked}; }},
    {"messages_ram", [](auto& q) { return in_memory(contents_of(q)) + contents_of(q).unacked; }},
    {"messages_persistent", [](auto& q) { return contents_of(q).persistents.count; }},
    {"messages_paged_out", [](auto& q) { return contents_of(q).order.absent_count(); }},
    {"message_bytes_ready", [](auto& q) { return contents_of(q).order.ready_body_bytes(); }},
    {"message_bytes_ram", [](auto& q) { return body_bytes_in_memory(contents_of(q)); }},
    {"message_bytes_persistent", [](auto& q) { return persistent_body_bytes(contents_of(q)); }},
    {"message_bytes", [](auto& q) { return body_bytes(contents_of(q)); }},
    {"message_bytes_unacknowledged", [](auto& q) { return contents_of(q).unacked_body_bytes; }},
    {"head_message_timestamp", head_timestamp},
    {"disk_reads", none},
    {"disk_writes", none},
    {"consumers", [](auto& q) { return contents_of(q).consumers.size(); }},
    {"consumer_utilisation", capacity},
    {"consumer_capacity", capacity},
    {"memory", [](auto& q) { return sizeof(Queue) + contents_of(q).order.resident_bytes(); }},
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
     [](auto& e) { return e && e->delays ? json::value(e->messages_delayed()) : json::string(); }},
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
