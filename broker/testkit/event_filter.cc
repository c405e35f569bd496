#include "broker/testkit/event_filter.h"

#include "broker/config/feature.h"
#include "broker/management/json/message_json.h"
#include "broker/testkit/faults/fault_rules.h"
#include "protocol/amqp/properties.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace lvt::testkit {

namespace json = boost::json;

namespace {

/// All lists of words in this file are separated by spaces.
constexpr std::string_view kTextKeys =
    "kind connection protocol vhost exchange routing_key queue consumer_tag reason scope by action "
    "body message_id correlation_id";
constexpr std::string_view kClientKeys = "connection protocol vhost channel";
constexpr std::string_view kMessageKeys =
    "exchange routing_key body message_id correlation_id headers json";
constexpr std::string_view kEventCodes =
    "0 200 311 312 313 320 402 403 404 405 406 501 502 503 504 505 506 530 540 541";

/// A kind has several rows if its events differ in their keys or in the values that go together.
struct EventKind {
    std::string_view name;
    /// A filter may name these keys. `client` and `message` stand for the groups above.
    std::string_view keys;
    /// A key that is named here, as in `by=client,broker`, has only these values.
    std::string_view limits = {};
};

constexpr EventKind kEventKinds[] = {
    {"publish", "client message queue"},
    {"return", "client message code", "protocol=amqp code=312,313"},
    {"confirm", "client message", "protocol=amqp"},
    {"nack", "client message", "protocol=amqp"},
    {"deliver", "client message queue consumer_tag redelivered"},
    {"ack", "client message queue consumer_tag"},
    {"reject", "client message queue consumer_tag requeue"},
    {"expire", "vhost message queue"},
    {"dead_letter", "vhost message queue reason", "reason=rejected,expired,maxlen,delivery_limit"},
    {"dead_letter",
     "connection protocol vhost message queue reason",
     "connection=SQS protocol=sqs reason=delivery_limit"},
    {"drop",
     "vhost message queue reason",
     "reason=rejected,expired,maxlen,delivery_limit,unavailable,duplicate"},
    {"delay_end", "vhost message queue"},
    {"declare", "client queue"},
    {"declare", "client exchange", "protocol=amqp,http,internal"},
    {"delete", "client queue"},
    {"delete", "client exchange", "protocol=amqp,http,internal"},
    {"delete", "vhost queue reason", "reason=expired,auto_delete,exclusive"},
    {"bind", "client queue exchange routing_key", "protocol=amqp,http,internal"},
    {"unbind", "client queue exchange routing_key", "protocol=amqp,http,internal"},
    {"purge", "client queue"},
    {"consume", "client queue consumer_tag", "protocol=amqp"},
    {"cancel", "client queue consumer_tag by", "protocol=amqp by=client,broker"},
    {"connect", "connection protocol vhost", "protocol=amqp"},
    {"close", "client scope by code", "protocol=amqp by=client code=200"},
    {"close", "client scope by code", "protocol=amqp,http,internal by=broker"},
    {"close",
     "connection protocol vhost scope by code",
     "protocol=amqp by=network scope=connection code=0"},
    {"fault", "client message queue fault action", "protocol=amqp"},
    {"fault", "protocol vhost queue fault action", "protocol=sqs"},
    {"node", "action", "action=stop,crash,start,isolate,heal"}};

using EventKinds = std::vector<const EventKind*>;

bool kind_has_key(const EventKind& kind, std::string_view key) {
    return key == "kind" || key == "node" || has_word(kind.keys, key) ||
           (has_word(kind.keys, "client") && has_word(kClientKeys, key)) ||
           (has_word(kind.keys, "message") && has_word(kMessageKeys, key));
}

std::vector<std::string_view> event_protocols() {
    std::vector<std::string_view> out{"amqp"};
    for (const broker::Feature* const one : broker::features())
        if (one->protocol || one->has_http_ports) out.push_back(one->name);
    out.insert(out.end(), {"http", "internal"});
    return out;
}

/// Returns the values that the key has in events of this kind, or none if any value can occur.
std::vector<std::string_view> values_in_kind(const EventKind& kind, std::string_view key) {
    for (const std::string_view limit : words_of(kind.limits)) {
        const std::size_t sign = limit.find('=');
        if (limit.substr(0, sign) == key) return words_of(limit.substr(sign + 1), ',');
    }
    if (key == "kind") return {kind.name};
    if (key == "protocol") return event_protocols();
    if (key == "scope") return words_of("channel connection");
    if (key == "code") return words_of(kEventCodes);
    if (key != "action") return {};
    return {action_names().begin(), action_names().end()};
}

EventKinds all_event_kinds() {
    EventKinds out;
    for (const EventKind& kind : kEventKinds) out.push_back(&kind);
    return out;
}

Bytes word_of_value(const json::value& value) {
    return value.is_string() ? Bytes(value.get_string()) : json::serialize(value);
}

bool can_have(const EventKind& kind, std::string_view key, const json::value& value) {
    if (!kind_has_key(kind, key)) return false;
    const std::vector<std::string_view> valid = values_in_kind(kind, key);
    return valid.empty() || std::ranges::count(valid, word_of_value(value)) > 0;
}

/// Returns the listed values that the key `listed` has in those kinds that have the key `key`.
std::vector<std::string_view> values_in_kinds(
    const EventKinds& kinds, std::string_view key, std::string_view listed) {
    std::vector<std::string_view> out;
    for (const EventKind* const kind : kinds) {
        if (!kind_has_key(*kind, key)) continue;
        for (const std::string_view word : values_in_kind(*kind, listed))
            if (std::ranges::count(out, word) == 0) out.push_back(word);
    }
    return out;
}

/// Removes the kinds that cannot meet the condition. Returns why none is left, or why no event at
/// all has one of the values, or else an empty string.
Bytes narrow_kinds(EventKinds& kinds, std::string_view key, const json::array& values) {
    if (values.empty()) return fmt::format("'{}' is an empty list, which matches nothing", key);
    const EventKinds all = all_event_kinds();
    if (std::ranges::none_of(kinds, [&](auto* kind) { return kind_has_key(*kind, key); })) {
        return fmt::format(
            "no event can match: '{}' does not go with the rest of the filter; it belongs to the "
            "kinds {}",
            key,
            fmt::join(values_in_kinds(all, key, "kind"), ", "));
    }
    const std::vector<std::string_view> valid = values_in_kinds(kinds, key, key);
    for (const json::value& value : values) {
        if (key == "exchange" && value == "amq.default")
            return "the default exchange has the name \"\" in events, not 'amq.default'";
        if (std::ranges::none_of(all, [&](auto* kind) { return can_have(*kind, key, value); }))
            return check_word(key, word_of_value(value), valid);
    }
    std::erase_if(kinds, [&](const EventKind* kind) {
        return std::none_of(values.begin(), values.end(), [&](const json::value& value) {
            return can_have(*kind, key, value);
        });
    });
    if (!kinds.empty()) return {};
    return fmt::format(
        "no event can match: with the rest of the filter, '{}' can only be {}",
        key,
        fmt::join(valid, ", "));
}

bool is_among(const json::array& values, const json::value& value) {
    return std::find(values.begin(), values.end(), value) != values.end();
}

/// An object matches if each key of the pattern does. Numbers are compared by their values.
bool has_pattern(const json::value& value, const json::value& pattern) {
    if (value.is_number() && pattern.is_number() && (value.is_double() || pattern.is_double()))
        return value.to_number<double>() == pattern.to_number<double>();
    if (value.is_array() && pattern.is_array())
        return std::ranges::equal(value.get_array(), pattern.get_array(), has_pattern);
    if (!value.is_object() || !pattern.is_object()) return value == pattern;
    return std::ranges::all_of(pattern.get_object(), [&](const auto& field) {
        const json::value* const found = value.get_object().if_contains(field.key());
        return found && has_pattern(*found, field.value());
    });
}

bool message_meets(
    const broker::Message& message, std::string_view key, const json::array& values) {
    const amqp::Properties properties(message.properties());
    if (key == "headers")
        return has_pattern(
            broker::json_of_properties(properties), json::object{{"headers", values.front()}});
    if (key == "json") {
        boost::system::error_code error;
        const json::value body = json::parse(message.body(), error);
        return !error && has_pattern(body, values.front());
    }
    const std::optional<ByteView> part = key == "body"             ? message.body()
                                         : key == "message_id"     ? properties.message_id()
                                         : key == "correlation_id" ? properties.correlation_id()
                                                                   : std::nullopt;
    return part && std::ranges::any_of(values, [&](const json::value& one) {
               return ByteView(one.get_string()) == *part;
           });
}

bool meets(const Event& event, std::string_view key, const json::array& values) {
    if (const json::value* const field = event.fields.if_contains(key))
        return is_among(values, *field);
    if (const auto* const queues = key == "queue" ? event.fields.if_contains("queues") : nullptr) {
        return std::ranges::any_of(
            queues->get_array(), [&](const json::value& name) { return is_among(values, name); });
    }
    return event.message && message_meets(*event.message, key, values);
}

}  // namespace

EventFilter::EventFilter(Request& request, std::size_t nodes) {
    const auto read = [&](std::string_view key, json::kind kind) {
        // Callers pass null to ask for every kind.
        if (key != "kind") request.refuse_null(key);
        if (auto values = request.list(key, kind)) conditions_.emplace_back(key, *values);
    };
    for (const std::string_view key : words_of(kTextKeys)) read(key, json::kind::string);
    for (const char* const key : {"node", "channel", "code", "fault"}) read(key, json::kind::int64);
    for (const char* const key : {"redelivered", "requeue"}) read(key, json::kind::bool_);
    for (const char* const key : {"headers", "json"}) {
        request.refuse_null(key);
        const json::object* const pattern = request.object(key);
        if (pattern && !pattern->empty()) conditions_.emplace_back(key, json::array(1, *pattern));
    }
    // Each condition narrows the kinds that are left for the following ones.
    EventKinds kinds = all_event_kinds();
    bool may_have_channel = true;
    for (const auto& condition : conditions_) {
        const std::string_view key = condition.first;
        const json::array& values = condition.second;
        if (Bytes problem = narrow_kinds(kinds, key, values); !problem.empty())
            request.reject(std::move(problem));
        if (key == "protocol")
            may_have_channel = std::ranges::any_of(values, [](const json::value& one) {
                return one == "amqp" ||
                       (one.is_string() && broker::find_protocol(one.get_string()));
            });
        if (!may_have_channel && (key == "channel" || key == "consumer_tag"))
            request.reject(
                fmt::format(
                    "no event can match: only AMQP and other protocols with connections have a "
                    "'{}'",
                    key));
        const auto is_node = [nodes](const json::value& one) {
            return one.is_int64() && static_cast<std::uint64_t>(one.get_int64()) < nodes;
        };
        if (key == "node" && !std::ranges::all_of(values, is_node))
            request.reject(fmt::format("'node' must be a whole number from 0 to {}", nodes - 1));
    }
}

bool EventFilter::matches(const Event& event) const {
    return std::ranges::all_of(
        conditions_, [&](const auto& one) { return meets(event, one.first, one.second); });
}

std::vector<Bytes> EventFilter::names() const {
    std::vector<Bytes> names;
    for (const auto& [key, values] : conditions_) {
        // A test may assert that something has never been declared.
        if (key == "kind" && is_among(values, "declare")) return {};
        if (key != "exchange" && key != "queue") continue;
        for (const json::value& name : values) names.emplace_back(name.get_string());
    }
    return names;
}

Bytes EventFilter::to_text() const {
    json::object shown;
    for (const auto& [key, values] : conditions_)
        shown[key] = values.size() == 1 ? values.front() : json::value(values);
    return shown.empty() ? Bytes(" any fields") : fields_text(shown);
}

}  // namespace lvt::testkit
