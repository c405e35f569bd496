// /exchanges: listing, declaring, deleting, publishing, looking where a message would go.
#include "broker/core/message/publish_check.h"
#include "broker/core/topology/topology.h"
#include "broker/management/api/decided_rights.h"
#include "broker/management/api/row_answer.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/json_values.h"
#include "broker/management/json/message_json.h"
#include "broker/management/views/route_preview.h"
#include "protocol/base/base64.h"
#include "protocol/http/path.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

/// Paths cannot have an empty name well.
Bytes exchange_named(const CallPtr& call) {
    return call->names[1] == "amq.default" ? Bytes() : Bytes(call->names[1]);
}

/// Nothing: there is none, and the client has been told.
std::optional<ExchangeRow> find_exchange(const CallPtr& call) {
    const VirtualHost* const host = call->find_vhost();
    const Bytes name = exchange_named(call);
    const Exchange* const exchange = name.empty() ? nullptr : host->find_exchange(name);
    if (name.empty() || exchange) return ExchangeRow{exchange, host};
    call->not_found();
    return std::nullopt;
}

/// Parsed JSON takes about this many times the memory of its text.
constexpr std::uint64_t kParsedJsonFactor = 8;

/// Runs the controller once the other members have said what they count, if the query needs that.
template <void (*Controller)(const CallPtr&)>
void with_parts(const CallPtr& call) {
    if (!call->is_of_all() || call->query.flag("disable_stats") ||
        !needs_any(Shape(call->query), "message_stats messages_delayed"))
        return Controller(call);
    const bool is_item = call->names.size() > 1;
    if (is_item && !find_exchange(call)) return;
    std::string path = call->vhost.empty() ? "" : "/" + percent_encoded(call->vhost);
    if (is_item) path += "/" + percent_encoded(call->names[1]);
    std::string target =
        fmt::format("/api/exchanges{}?columns=name,vhost,message_stats,messages_delayed", path);
    Members::Done answer = [call, is_item](std::vector<MemberSaid> others) {
        for (MemberSaid& one : others) {
            if (!one.told) continue;
            if (is_item) one.told->text = "[" + one.told->text + "]";
            if (!call->make_room(kParsedJsonFactor * one.told->text.size())) return;
        }
        call->exchange_parts = exchange_parts_of(std::move(others), call->vhost);
        // The virtual host may have been deleted while the members replied.
        call->vhost.empty() || call->find_vhost() ? Controller(call) : call->not_found();
    };
    // The samples of all exchanges would take far more memory than the page that is shown.
    call->ask_for_rows(std::move(target), std::move(answer), is_item);
}

void list_exchanges(const CallPtr& call) { answer_rows_of_vhosts<ExchangeSource>(call); }

void get_exchange(const CallPtr& call) {
    const auto row = find_exchange(call);
    if (!row) return;
    json::object out = row_object(*call, *row);
    out["incoming"] = json::array();
    out["outgoing"] = json::array();
    call->object(std::move(out));
}

void put_exchange(const CallPtr& call) {
    auto arguments = call->table_field("arguments");
    if (!arguments) return;
    amqp::ExchangeDeclare declare;
    declare.exchange = exchange_named(call);
    declare.type = call->text_field("type").value_or("direct");
    declare.durable = call->flag_field("durable").value_or(false);
    declare.auto_delete = call->flag_field("auto_delete").value_or(false);
    declare.internal = call->flag_field("internal").value_or(false);
    declare.arguments = std::move(*arguments);
    const bool existed = call->find_vhost()->find_exchange(declare.exchange) != nullptr;
    AmqpJob job;
    job.methods.emplace_back(std::move(declare));
    call->amqp(std::move(job), Call::Tone::plain, [call, existed](const AmqpOutcome&) {
        call->done(existed ? 204 : 201);
    });
}

void delete_exchange(const CallPtr& call) {
    if (!find_exchange(call)) return;
    amqp::ExchangeDelete remove;
    remove.exchange = exchange_named(call);
    remove.if_unused = call->query.flag("if-unused");
    AmqpJob job;
    job.methods.emplace_back(std::move(remove));
    call->amqp(std::move(job), Call::Tone::plain, [call](const AmqpOutcome&) { call->done(204); });
}

/// Nothing: the client has been told what is wrong.
std::optional<Bytes> payload_of(const CallPtr& call) {
    const Bytes encoding = call->text_field("payload_encoding").value_or("");
    auto payload = call->text_field("payload");
    if (!payload) {
        call->bad_request("payload_not_string");
        return std::nullopt;
    }
    if (encoding == "string") return payload;
    if (encoding != "base64") {
        call->bad_request("Unsupported encoding. Please use string or base64.");
        return std::nullopt;
    }
    auto decoded = base64_decoded(*payload);
    if (decoded) return Bytes(std::move(*decoded));
    call->bad_request("{not_base64,payload}");
    return std::nullopt;
}

bool is_impersonator(const Visitor& visitor) {
    return std::find(visitor.tags.begin(), visitor.tags.end(), "impersonator") !=
           visitor.tags.end();
}

/// Into the job; false where the client has been told what is wrong.
bool add_message(const CallPtr& call, AmqpJob& job) {
    const auto payload = payload_of(call);
    if (!payload) return false;
    if (const std::uint64_t most = call->api.options.max_message_size; payload->size() > most) {
        call->bad_request(fmt::format(
            "message size {} is larger than configured max size {}", payload->size(), most));
        return false;
    }
    const json::value& given = call->body.at("properties");
    const auto properties = properties_of(given.is_object() ? given.get_object() : json::object());
    Bytes routing_key = call->text_field("routing_key").value_or("");
    const std::optional<ShortView> short_key = ShortView::of(routing_key);
    if (properties.has_error() || !short_key) {
        call->bad_request(
            properties.has_error() ? properties.error().message : "routing_key is too long");
        return false;
    }
    const auto scan = amqp::scan_properties(*properties);
    if (!scan) {
        call->bad_request("properties are malformed");
        return false;
    }
    Bytes exchange = exchange_named(call);
    const std::optional<ShortView> short_name = ShortView::of(exchange);
    if (!short_name) return call->bad_request("the name of the exchange is too long"), false;
    const Sender sender{
        call->api.core.topology().compatibility(),
        call->visitor.name,
        is_impersonator(call->visitor)};
    auto message = build_checked(
        call->api.caller.pool(), sender, {*short_name, *short_key, *properties, *scan}, *payload);
    if (message.has_value()) {
        job.publish = std::move(*message);
    } else {
        job.refusal = {{std::move(exchange), std::move(routing_key)}, std::move(message).error()};
    }
    return true;
}

void publish(const CallPtr& call) {
    if (!call->may_enter(call->vhost)) return call->refuse("Access refused.");
    if (!find_exchange(call)) return;
    if (!call->require({"routing_key", "properties", "payload", "payload_encoding"})) return;
    const NodeFacts facts = call->api.node_facts();
    if (facts.memory_alarm || facts.disk_alarm)
        return call->fail(503, "service_unavailable", "publishers are blocked by an alarm");
    AmqpJob job;
    if (!add_message(call, job)) return;
    call->amqp(std::move(job), Call::Tone::with_code, [call](const AmqpOutcome& outcome) {
        if (outcome.refused) return call->bad_request("rejected");
        call->value(json::object{{"routed", !outcome.returned}});
    });
}

/// Where a message would go: nothing is published.
void preview(const CallPtr& call) {
    if (!call->require({"routing_key"})) return;
    RouteQuestion question{call->names[1], call->text_field("routing_key").value_or(""), {}};
    const json::value* const given = call->body.if_contains("properties");
    if (given && given->is_object()) question.properties = given->get_object();
    auto route = describe_route(*call->find_vhost(), question);
    if (route.has_value()) return call->value(std::move(*route));
    if (route.error().kind == ErrorKind::not_found) return call->not_found();
    call->bad_request(route.error().message);
}

constexpr Endpoint kExchangeEndpoints[] = {
    {Verb::get, "/exchanges", Access::manager, with_open_vhosts<with_parts<list_exchanges>>},
    {Verb::get, "/exchanges/{vhost}", Access::vhost, with_parts<list_exchanges>},
    {Verb::get, "/exchanges/{vhost}/{exchange}", Access::vhost, with_parts<get_exchange>},
    {Verb::put, "/exchanges/{vhost}/{exchange}", Access::vhost, put_exchange},
    {Verb::del, "/exchanges/{vhost}/{exchange}", Access::vhost, delete_exchange},
    {Verb::post, "/exchanges/{vhost}/{exchange}/publish", Access::vhost, publish},
    {Verb::post, "/exchanges/{vhost}/{exchange}/route", Access::vhost, preview},
};

}  // namespace

std::span<const Endpoint> exchange_endpoints() { return kExchangeEndpoints; }

}  // namespace lvt::broker
