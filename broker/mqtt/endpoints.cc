// The routes below /api/mqtt, which show retained messages and sessions to administrators.
#include "broker/core/api/tables.h"
#include "broker/core/topology/topology.h"
#include "broker/management/api/management_api.h"
#include "broker/management/json/json_values.h"
#include "broker/mqtt/feature.h"
#include "broker/mqtt/mapping/message_mapping.h"
#include "broker/mqtt/node/node_host.h"
#include "broker/mqtt/session/stored_session.h"
#include "protocol/base/base64.h"
#include "protocol/base/parse_number.h"
#include "protocol/base/utf8.h"

namespace lvt::broker::mqtt {
namespace {

constexpr std::size_t kListedByDefault = 100;
constexpr std::size_t kListedMax = 1000;
constexpr std::size_t kShownPayloadBytesMax = 4096;

void with_tables(const CallPtr& call, std::function<void(ServiceParts&)> work) {
    call->api.parts.find<NodeHost>()->with_tables(std::move(work));
}

void fail_unavailable(Call& call, ByteView table) {
    call.fail(503, "service_unavailable", fmt::format("the queue '{}' is unavailable", table));
}

void add_payload(boost::json::object& row, ByteView payload) {
    const bool is_text = is_utf8(payload);
    std::size_t size = std::min(payload.size(), kShownPayloadBytesMax);
    while (is_text && !is_utf8(payload.substr(0, size))) --size;
    row["payload"] =
        is_text ? Bytes(payload.substr(0, size)) : base64_encoded(payload.substr(0, size));
    row["payload_encoding"] = is_text ? "string" : "base64";
    row["payload_bytes"] = payload.size();
}

boost::json::object retained_row(const Message& message, ByteView topic) {
    boost::json::object row{{"topic", json_text(topic)}, {"qos", traits_of(message).qos}};
    add_payload(row, message.body());
    return row;
}

void list_retained(const CallPtr& call) {
    const Bytes filter(call->query.text("filter", "#"));
    const auto count = call->query.find("count")
                           ? parse_number<std::size_t>(call->query.text("count"))
                           : std::optional(kListedByDefault);
    if (!count || *count == 0 || *count > kListedMax)
        return call->bad_request(fmt::format("count must be a number from 1 to {}", kListedMax));
    with_tables(call, [call, filter, count = *count](ServiceParts& parts) {
        const MqttConfig& config = parts.config;
        if (!has_binding_key(filter, config) || filter.starts_with("$share/"))
            return call->bad_request("filter is not a valid topic filter");
        const auto rows = std::make_shared<std::map<Bytes, boost::json::object>>();
        // Unlike a subscriber, an operator also finds the topics that start with "$" by "#".
        const auto visit = [rows, count, &config](const Message& entry) {
            const ShortText topic = ShortText::topic_of(entry.routing_key(), config);
            (*rows)[Bytes(entry.routing_key())] = retained_row(entry, topic.view());
            return rows->size() <= count;
        };
        const auto answer = [call, rows, count](bool is_read) {
            if (!is_read) return fail_unavailable(*call, kRetainedTable);
            boost::json::array messages;
            for (auto& [key, row] : *rows)
                if (messages.size() < count) messages.push_back(std::move(row));
            call->object({{"messages", std::move(messages)}, {"more", rows->size() > count}});
        };
        parts.tables.read(
            call->vhost, kRetainedTable, binding_key_of(filter, config), {}, visit, answer);
    });
}

void delete_retained(const CallPtr& call) {
    with_tables(call, [call](ServiceParts& parts) {
        const ByteView topic = call->names[1];
        const std::optional<ShortText> text = ShortText::exact_key_of(topic, parts.config);
        if (!text || !is_topic_name(topic)) return call->bad_request("this is not a valid topic");
        const Bytes key(text->view());
        const auto exists = std::make_shared<bool>(false);
        const auto visit = [exists, key](const Message& entry) {
            *exists = ByteView(entry.routing_key()) == key;
            return !*exists;
        };
        const auto erase = [call, exists, key, &tables = parts.tables](bool is_read) {
            if (!is_read) return fail_unavailable(*call, kRetainedTable);
            if (!*exists) return call->not_found();
            const MessageParts empty{kRetainedTable, ShortView::asserted(key), ByteView("\0\0", 2)};
            tables.write(
                call->vhost, MessageBuilder::build(tables.pool(), empty, {}), [call](bool is_done) {
                    is_done ? call->done(204) : fail_unavailable(*call, kRetainedTable);
                });
        };
        parts.tables.read(call->vhost, kRetainedTable, key, {}, visit, erase);
    });
}

/// What the session table has of one client. A read may repeat entries.
struct ClientEntries {
    std::map<Bytes, Bytes> session;
    std::optional<StoredWill> will;
};

boost::json::array stored_subscriptions(const StoredSession& stored) {
    std::map<Bytes, SubscriptionOptions> sorted;
    for (const StoredSubscription& one : stored.subscriptions)
        sorted[stored.as_written(one)] = one.options;
    boost::json::array out;
    for (const auto& [filter, options] : sorted) {
        out.push_back(
            boost::json::object{
                {"filter", json_text(filter)},
                {"qos", options.qos},
                {"no_local", options.no_local},
                {"retain_as_published", options.retain_as_published}});
    }
    return out;
}

/// A clean session stores nothing, so its bindings stand for its subscriptions.
void add_bound_subscriptions(
    boost::json::array& out, const QueueEntry& queue, std::uint8_t qos, const MqttConfig& config) {
    const Exchange* const exchange = queue.vhost->find_exchange(config.exchange);
    if (!exchange) return;
    const auto& bindings = exchange->bindings();
    for (auto at = bindings.lower_bound({true, queue.name, {}, {}});
         at != bindings.end() && at->second.queue == &queue;
         ++at) {
        Bytes filter(ShortText::topic_of(ShortView::cut(at->first.routing_key), config).view());
        std::ranges::replace(filter, '*', '+');
        out.push_back(boost::json::object{{"filter", json_text(filter)}, {"qos", qos}});
    }
}

boost::json::value will_json(const std::optional<StoredWill>& will) {
    if (!will) return nullptr;
    boost::json::object out{
        {"topic", json_text(will->topic)},
        {"qos", will->qos},
        {"retain", will->retain},
        {"delay_interval", will->delay_s}};
    add_payload(out, will->payload);
    if (will->due_ms != 0) out["due_at"] = will->due_ms;
    return out;
}

void answer_client(Call& call, const ClientEntries& entries, const MqttConfig& config) {
    const VirtualHost* const vhost = call.find_vhost();
    if (!vhost) return call.not_found();
    const Bytes& id = call.names[1];
    StoredSession stored;
    for (const auto& [key, value] : entries.session) stored.add(key, value);
    boost::json::array subscriptions = stored_subscriptions(stored);
    boost::json::array queues;
    boost::json::value session;
    for (const std::uint8_t qos : {std::uint8_t{0}, std::uint8_t{1}}) {
        const QueueEntry* const queue = vhost->find_queue(session_queue_name(id, qos));
        if (!queue) continue;
        queues.push_back(json_text(queue->name));
        if (!stored.exists) add_bound_subscriptions(subscriptions, *queue, qos, config);
        if (!stored.exists || qos == 0) continue;
        const std::optional<std::uint64_t> expiry_ms = queue->settings.expires_ms;
        session = {
            {"user", stored.user.empty() ? boost::json::value() : json_text(stored.user)},
            {"expiry_interval", expiry_ms ? boost::json::value(*expiry_ms / 1000) : nullptr},
            {"incoming_in_flight", stored.incoming.size()},
            {"outgoing_in_flight", stored.outgoing.size()}};
    }
    call.object(
        {{"client_id", json_text(id)},
         {"vhost", json_text(call.vhost)},
         {"session", std::move(session)},
         {"subscriptions", std::move(subscriptions)},
         {"will", will_json(entries.will)},
         {"queues", std::move(queues)}});
}

void get_client(const CallPtr& call) {
    with_tables(call, [call](ServiceParts& parts) {
        const auto entries = std::make_shared<ClientEntries>();
        const auto add_entry = [entries](const Message& entry) {
            entries->session[Bytes(entry.routing_key())] = entry.body();
            return true;
        };
        const auto add_will = [entries](const Message& entry) {
            entries->will = StoredWill::decode(entry.body());
            return false;
        };
        const auto answer = [call, entries, &parts](bool is_read) {
            is_read ? answer_client(*call, *entries, parts.config)
                    : fail_unavailable(*call, kSessionTable);
        };
        const auto read_will = [call, add_will, answer, &parts](bool is_read) {
            if (!is_read) return answer(false);
            parts.tables.read(
                call->vhost,
                kSessionTable,
                StoredWill::key_of(call->names[1]),
                {},
                add_will,
                answer);
        };
        parts.tables.read(
            call->vhost,
            kSessionTable,
            "#",
            session_queue_name(call->names[1], 1),
            add_entry,
            read_will);
    });
}

// A payload may be one that a user's topic permissions hide, so only administrators get these.
constexpr Endpoint kMqttEndpoints[] = {
    {http::Verb::get, "/mqtt/retained/{vhost}", Access::administrator, list_retained},
    {http::Verb::del, "/mqtt/retained/{vhost}/{topic}", Access::administrator, delete_retained},
    {http::Verb::get, "/mqtt/clients/{vhost}/{client_id}", Access::administrator, get_client},
};

}  // namespace
}  // namespace lvt::broker::mqtt

namespace lvt::broker {

std::span<const Endpoint> mqtt_endpoints() { return mqtt::kMqttEndpoints; }

}  // namespace lvt::broker
