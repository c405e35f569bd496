// Fields of queues, exchanges and bindings.
#include "broker/core/queue/stream_log.h"
#include "broker/core/topology/virtual_host.h"
#include "broker/management/api/fields.h"
#include "broker/management/json/json_values.h"
#include "broker/management/json/table_json.h"
#include "protocol/base/split.h"
#include "protocol/base/text.h"
#include "protocol/http/path.h"

#include <algorithm>
#include <array>
#include <chrono>

namespace lvt::broker {

namespace json = boost::json;
using Context = ColumnContext;

bool needs_any(const Shape& shape, std::string_view names) {
    return std::ranges::any_of(
        split(names, ' '), [&](std::string_view name) { return shape.needs(name); });
}

bool orders_by_any(const Shape& shape, std::string_view names) {
    return std::ranges::any_of(
        split(names, ' '), [&](std::string_view name) { return shape.orders_by(name); });
}

json::value text_or_null(ByteView text) {
    if (text.empty()) return nullptr;
    return json_text(text);
}

std::string properties_key(const BindingRow& binding) {
    if (!binding.key) return percent_encoded(binding.queue->name);
    const BindingKey& key = *binding.key;
    std::string out = percent_encoded(key.routing_key);
    if (key.arguments.empty()) return out.empty() ? "~" : out;
    // Any text that is the same for the same arguments will do (FNV-1a).
    std::uint64_t hash = 0xcbf29ce484222325;
    for (const char c : key.arguments)
        hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
    return out + fmt::format("~{:016x}", hash);
}

namespace {

const Consumer* single_active_consumer(const QueueEntry& queue) {
    if (!queue.settings.single_active_consumer) return nullptr;
    for (const Consumer* const consumer : contents_of(queue).consumers.all())
        if (ConsumerRound::is_active(*consumer)) return consumer;
    return nullptr;
}

json::value tag_of(const Consumer* consumer) {
    if (!consumer) return nullptr;
    return json_text(consumer->tag);
}

void put_owner(json::object& out, const QueueEntry& q, const Context&) {
    if (!q.owner) return;
    const HostAndPort peer(q.owner->peer);
    out["owner_pid_details"] = json::object{
        {"name", json_text(connection_name(*q.owner))},
        {"peer_host", json_text(peer.host)},
        {"peer_port", peer.port}};
}

/// A classic queue of RabbitMQ tells how its inside is made; ours is made otherwise.
void put_backing_queue(json::object& out, const QueueEntry& q, const Context&) {
    const std::uint64_t length = contents_of(q).order.ready();
    const std::uint64_t next = contents_of(q).order.next_seq() - 1;
    const std::uint64_t cold = contents_of(q).order.cold().count;
    out["backing_queue_status"] = json::object{
        {"avg_ack_egress_rate", 0.0},
        {"avg_ack_ingress_rate", 0.0},
        {"avg_egress_rate", 0.0},
        {"avg_ingress_rate", 0.0},
        {"delta", json::array{"delta", "undefined", cold, 0, "undefined"}},
        {"len", length},
        {"mode", "default"},
        {"next_deliver_seq_id", next - std::min(next, length)},
        {"next_seq_id", next},
        {"q1", 0},
        {"q2", 0},
        {"q3", 0},
        {"q4", length - cold},
        {"target_ram_count", "infinity"},
        {"version", 1}};
}

/// "2026-11-21T12:55:36.961+00:00".
std::string utc_text(Milliseconds wall) {
    using namespace std::chrono;
    const sys_time<Milliseconds> moment(wall);
    const auto day = floor<days>(moment);
    const year_month_day date(day);
    const hh_mm_ss time(moment - day);
    return fmt::format(
        "{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}+00:00",
        static_cast<int>(date.year()),
        static_cast<unsigned>(date.month()),
        static_cast<unsigned>(date.day()),
        time.hours().count(),
        time.minutes().count(),
        time.seconds().count(),
        time.subseconds().count());
}

/// A queue that does something has none.
void put_idle_since(json::object& out, const QueueEntry& q, const Context& c) {
    const Milliseconds idle = std::min(
        c.elapsed - contents_of(q).last_used,
        c.stats.now.monotonic - contents_of(q).sampled.changed_at);
    if (idle >= 2 * kSampleInterval) out["idle_since"] = utc_text(c.stats.now.wall - idle);
}

/// How long the first ready message has waited, in seconds.
void put_oldest_age(json::object& out, const QueueEntry& q, const Context& c) {
    std::optional<std::uint64_t> since;
    contents_of(q).order.head().for_each_first([&](const Message& first) {
        since = std::min(since.value_or(first.published_at_ms()), first.published_at_ms());
    });
    if (const StreamLog* const log = contents_of(q).stream.get();
        log && !log->record().segments().empty())
        since = log->record().segments().front().first_ms;
    const auto now = static_cast<std::uint64_t>(c.stats.now.wall.count());
    json::value& age = out["oldest_message_age"] = nullptr;
    if (since) age = (now - std::min(now, *since)) / 1000;
}

/// What RabbitMQ shows of a queue whose node is down.
constexpr std::array<std::string_view, 7> kOfDown{
    "name", "vhost", "type", "durable", "auto_delete", "exclusive", "arguments"};

/// This node serves it, and may be one of several that keep it.
void put_members(json::object& out, const QueueEntry& q, const Context& c) {
    if (q.settings.type == QueueType::classic && !q.replicated) return;
    out["leader"] = c.pids.node;
    out["members"] = member_names(q, c.pids, false);
    out["online"] = member_names(q, c.pids, true);
    // A queue has none of its own: all that a node has on disk is in the same ones.
    json::object& files = out["open_files"].emplace_object();
    for (const json::value& node : out.at("online").as_array()) files[node.as_string()] = 0;
}

/// RabbitMQ has these fields only for quorum queues, so others get them with their first use.
void put_waiting(json::object& out, const QueueEntry& q, const Context& /*context*/) {
    const PendingDeadLetters* const held = contents_of(q).pending_dead_letters.get();
    if (!held && q.settings.type == QueueType::classic && !q.replicated) return;
    out["messages_dlx"] = held ? held->size() : 0;
    out["message_bytes_dlx"] = held ? held->body_bytes() : 0;
}

/// Says why every dead letter of the queue would be lost.
void put_dead_letter_problem(json::object& out, const QueueEntry& q, const Context& /*context*/) {
    const std::optional<Bytes>& name = q.settings.dead_letter_exchange;
    if (!name) return;
    const std::optional<Bytes>& key = q.settings.dead_letter_routing_key;
    const Exchange* const exchange = q.vhost->find_exchange(*name);
    std::string problem;
    if (name->empty()) {
        if (key && !q.vhost->find_queue(*key))
            problem = fmt::format("its dead-letter queue '{}' does not exist", *key);
    } else if (!exchange) {
        problem = fmt::format("its dead-letter exchange '{}' does not exist", *name);
    } else if (exchange->bindings().empty() && !exchange->alternate()) {
        problem = fmt::format("its dead-letter exchange '{}' has no bindings", *name);
    }
    if (!problem.empty()) out["dead_letter_problem"] = json_text(problem);
}

void put_stream(json::object& out, const QueueEntry& q, const Context& c) {
    const StreamLog* const log = contents_of(q).stream.get();
    if (!log) return;
    out["first_offset"] = log->first_offset();
    out["next_offset"] = log->next_offset();
    out["segments"] = log->record().segments().size();
    // The leader reads for all consumers, wherever they are connected.
    out["readers"].emplace_object()[c.pids.node] = contents_of(q).consumers.size();
}

/// Tools that know mirrored queues ask for these.
void put_mirrors(json::object& out, const QueueEntry& q, const Context&) {
    out["recoverable_slaves"] = nullptr;
    if (!is_mirrored(q)) return;
    out["slave_nodes"] = mirror_names(q, false);
    out["synchronised_slave_nodes"] = mirror_names(q, true);
    out["recoverable_slaves"] = mirror_names(q, false);
}

void put_rights(json::object& out, const VirtualHost& vhost, ByteView name, const Context& c) {
    if (!c.may) return;
    out[kRights] = json::object{
        {"configure", c.may(vhost, Right::configure, name)},
        {"write", c.may(vhost, Right::write, name)},
        {"read", c.may(vhost, Right::read, name)}};
}

constexpr Field<QueueEntry> kQueueFields[] = {
    {"name"},
    {"vhost"},
    {"node", [](auto&, auto& c) { return c.pids.node; }},
    {"type"},
    {"state"},
    {"durable"},
    {"auto_delete"},
    {"exclusive"},
    {"internal internal_owner storage_version",
     [](json::object& out, const QueueEntry& q, const Context&) {
         out["internal"] = false;
         out["internal_owner"] = false;
         // Tools look for classic queues that still have RabbitMQ's first storage format.
         if (q.settings.type == QueueType::classic) out["storage_version"] = 2;
     }},
    {"arguments", [](auto& q) { return json_of(q.arguments); }},
    {"policy", [](auto& q) { return text_or_null(q.policy_name); }},
    {"operator_policy", [](auto& q) { return text_or_null(q.operator_policy_name); }},
    {"effective_policy_definition", [](auto& q) { return json_of(q.policy); }},
    {"consumers"},
    {"consumer_utilisation"},
    {"consumer_capacity"},
    {"exclusive_consumer_tag", [](auto& q) { return tag_of(exclusive_consumer(q)); }},
    {"single_active_consumer_tag single_active_consumer_ctag",
     [](json::object& out, const QueueEntry& q, const Context&) {
         const json::value tag = tag_of(single_active_consumer(q));
         out["single_active_consumer_tag"] = tag;
         // Of quorum queues RabbitMQ calls it so.
         if (q.settings.type == QueueType::quorum) out["single_active_consumer_ctag"] = tag;
     }},
    {"owner_pid_details", put_owner},
    {"delivery_limit",
     [](json::object& out, const QueueEntry& q, const Context&) {
         if (!q.settings.counts_attempts) return;
         const auto& limit = q.settings.delivery_limit;
         out["delivery_limit"] = limit ? json::value(*limit) : json::value("unlimited");
     }},
    {"messages_delayed",
     [](json::object& out, const QueueEntry& q, const Context&) {
         const ReservedMessages* const held = contents_of(q).held.get();
         const std::uint64_t count = held ? held->delayed_count() : 0;
         if (count > 0 || q.settings.delayed_retry != DelayedRetry::disabled)
             out["messages_delayed"] = count;
     }},
    {"dropped_by_delivery_limit dropped_by_delivery_limit_at",
     [](json::object& out, const QueueEntry& q, const Context&) {
         const Queue& queue = contents_of(q);
         if (queue.stats.dropped_by_limit == 0) return;
         out["dropped_by_delivery_limit"] = queue.stats.dropped_by_limit;
         out["dropped_by_delivery_limit_at"] = queue.dropped_by_limit_at.count();
     }},
    {"leader members online open_files", put_members},
    {"messages_dlx message_bytes_dlx", put_waiting},
    {"dead_letter_problem", put_dead_letter_problem},
    {"first_offset next_offset segments readers", put_stream},
    {"messages messages_details messages_ready messages_ready_details messages_unacknowledged "
     "messages_unacknowledged_details",
     [](json::object& out, const QueueEntry& q, const Context& c) {
         add_stats(out, stats_of(contents_of(q)).lengths, c.stats.now, c.stats.lengths);
     }},
    {"message_stats",
     [](json::object& out, const QueueEntry& q, const Context& c) {
         put_message_stats(out, stats_of(contents_of(q)).messages, c.stats);
     }},
    {"messages_ram"},
    {"messages_ready_ram"},
    {"messages_unacknowledged_ram"},
    {"messages_persistent"},
    {"messages_paged_out"},
    {"message_bytes"},
    {"message_bytes_ready"},
    {"message_bytes_unacknowledged"},
    {"message_bytes_ram"},
    {"message_bytes_persistent"},
    {"message_bytes_paged_out", [](auto& q) { return contents_of(q).order.cold().bytes; }},
    {"memory"},
    {"head_message_timestamp",
     [](auto& q) {
         const auto written = head_timestamp(q);
         return written ? json::value(*written) : json::value();
     }},
    {"oldest_message_age", put_oldest_age},
    {"paused", [](auto& q) { return contents_of(q).paused; }},
    {"declared_by", [](auto& q) { return text_or_null(contents_of(q).maker); }},
    {kRights,
     [](json::object& out, const QueueEntry& q, const Context& c) {
         put_rights(out, *q.vhost, q.name, c);
     }},
    {"idle_since", put_idle_since},
    {"slave_nodes synchronised_slave_nodes recoverable_slaves", put_mirrors},
    {"reductions reductions_details",
     [](json::object& out, const QueueEntry&, const Context& c) {
         put_unremembered(out, "reductions", 0, c.stats);
     }},
    {"garbage_collection", [](auto&) { return no_garbage_collection(); }},
    {"backing_queue_status", put_backing_queue},
};

void put_exchange_stats(json::object& out, const ExchangeRow& e, const Context& c) {
    put_message_stats(out, stats_of(*e.vhost, e.exchange), c.stats);
    if (!c.exchange_parts) return;
    const ByteView name = e ? ByteView(e->name()) : ByteView();
    for (const json::object& part : c.exchange_parts->of(e.vhost->name(), name))
        if (const json::value* const stats = part.if_contains("message_stats"))
            add_numbers(out, {{"message_stats", *stats}});
}

constexpr Field<ExchangeRow> kExchangeFields[] = {
    {"name"},
    {"vhost", [](auto& e) { return json_text(e.vhost->name()); }},
    {"type"},
    {"durable"},
    {"auto_delete"},
    {"internal"},
    {"arguments", [](auto& e) { return e ? json_of(e->arguments) : json::object(); }},
    {"policy",
     [](json::object& out, const ExchangeRow& e, const Context&) {
         if (e && !e->policy_name.empty()) out["policy"] = json_text(e->policy_name);
     }},
    {"message_stats", put_exchange_stats},
    {"messages_delayed",
     [](json::object& out, const ExchangeRow& e, const Context& c) {
         if (e && e->delays) out["messages_delayed"] = messages_delayed(e, c);
     }},
    {"user_who_performed_action", [](auto&) { return "rmq-internal"; }},
    {kRights,
     [](json::object& out, const ExchangeRow& e, const Context& c) {
         put_rights(out, *e.vhost, e ? ByteView(e->name()) : "amq.default", c);
     }},
};

constexpr Field<BindingRow> kBindingFields[] = {
    {"source", [](auto& b) { return b.key ? json_text(b.source->name()) : json::string(); }},
    {"vhost", [](auto& b) { return json_text(b.vhost->name()); }},
    {"destination", [](auto& b) { return json_text(b.key ? b.key->destination : b.queue->name); }},
    {"destination_type", [](auto& b) { return !b.key || b.key->to_queue ? "queue" : "exchange"; }},
    {"routing_key"},
    {"arguments",
     [](auto& b) { return b.key ? json_of(amqp::TableView(b.key->arguments)) : json::object(); }},
    {"properties_key", [](auto& b) { return properties_key(b); }},
};

}  // namespace

json::object down_queue_object(const QueueEntry& queue, const std::string& node) {
    const PidNames pids{node, 0};
    json::object out = FieldChoice<QueueEntry>(kOfDown).object(queue, ColumnContext{pids});
    out["node"] = node;
    out["state"] = "down";
    return out;
}

template <>
std::span<const Field<QueueEntry>> fields() {
    return kQueueFields;
}
template <>
std::span<const Field<ExchangeRow>> fields() {
    return kExchangeFields;
}
template <>
std::span<const Field<BindingRow>> fields() {
    return kBindingFields;
}

}  // namespace lvt::broker
