// Implements leveret/testing.h with calls of the test kit's protocol.
#include "broker/app/embedding.h"
#include "broker/app/testing/api_relay.h"
#include "broker/app/testing/test_server.h"
#include "leveret/testing.h"
#include "protocol/base/base64.h"
#include "protocol/base/text.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <array>
#include <stdexcept>
#include <utility>

namespace leveret {
namespace {

namespace json = boost::json;

/// The order is that of Fault.
constexpr std::array<const char*, 10> kFaultActions{
    "nack",
    "lose_confirm",
    "lose_ack",
    "close",
    "cut",
    "silence",
    "refuse",
    "hold",
    "block",
    "cancel"};

/// Returns an empty string if the object has no such string.
std::string text_at(const json::object& object, const char* key) {
    const json::value* const value = object.if_contains(key);
    return value && value->is_string() ? std::string(value->get_string()) : std::string();
}

template <class T>
void put_if_set(json::object& out, const char* key, const std::optional<T>& value) {
    if (value) out[key] = *value;
}

/// Returns the fields that a filter of events and a fault rule have in common.
template <class Filter>
json::object common_filter(const Filter& filter) {
    json::object out;
    put_if_set(out, "connection", filter.connection);
    put_if_set(out, "vhost", filter.vhost);
    put_if_set(out, "exchange", filter.exchange);
    put_if_set(out, "routing_key", filter.routing_key);
    put_if_set(out, "queue", filter.queue);
    return out;
}

Event parse_event(const json::object& object) {
    Event event;
    event.number = object.at("number").to_number<std::uint64_t>();
    event.kind = text_at(object, "kind");
    event.connection = text_at(object, "connection");
    event.exchange = text_at(object, "exchange");
    event.routing_key = text_at(object, "routing_key");
    event.queue = text_at(object, "queue");
    if (const json::value* const queues = object.if_contains("queues"))
        for (const json::value& one : queues->as_array())
            event.queues.emplace_back(one.as_string());
    event.body = text_at(object, "body");
    if (text_at(object, "body_encoding") == "base64")
        event.body = lvt::base64_decoded(event.body).value_or("");
    if (const json::value* const flag = object.if_contains("redelivered"))
        event.redelivered = flag->as_bool();
    if (const json::value* const code = object.if_contains("code"))
        event.code = code->to_number<unsigned>();
    event.json = json::serialize(object);
    return event;
}

std::string reason_of(const Reply& reply) {
    boost::system::error_code error;
    const json::value body = json::parse(reply.json, error);
    const std::string reason = body.is_object() ? text_at(body.get_object(), "reason") : "";
    return reason.empty() ? fmt::format("status {}: {}", reply.status, reply.json) : reason;
}

}  // namespace

struct TestBroker::Running {
    explicit Running(LogSink sink) : log(std::move(sink)) {}

    Reply call(std::string_view method, std::string_view path, std::string_view body) const {
        lvt::http::Request request;
        request.verb = lvt::broker::verb_named(method);
        request.target = path;
        request.body = body;
        lvt::http::Response response = server->dispatcher().call(request);
        return {static_cast<int>(response.status), std::move(response.body)};
    }
    /// Throws unless the call succeeds.
    json::object ask(
        std::string_view method, std::string_view path, const json::object& body = {}) const {
        const Reply reply = call(method, path, json::serialize(body));
        if (reply.status != 200) throw std::runtime_error(reason_of(reply));
        return json::parse(reply.json).as_object();
    }

    lvt::broker::HostLogSink log;
    std::unique_ptr<lvt::broker::TestServer> server;
    /// This is the object of the start-up line.
    json::object facts;
};

Result<TestBroker> TestBroker::start(TestOptions options) {
    lvt::broker::TestSettings settings;
    settings.like = options.like;
    settings.nodes = options.nodes;
    settings.definitions = options.definitions;
    settings.set.assign(options.settings.begin(), options.settings.end());
    settings.record_bytes = options.record_bytes;
    auto running = std::make_unique<Running>(std::move(options.log));
    auto server = lvt::broker::TestServer::start(settings, running->log);
    if (server.has_error()) return Error{server.error().message};
    running->server = std::move(*server);
    running->facts = running->server->dispatcher().describe();
    return TestBroker(std::move(running));
}

TestBroker::TestBroker(std::unique_ptr<Running> running) : running_(std::move(running)) {}
TestBroker::TestBroker(TestBroker&&) noexcept = default;
TestBroker& TestBroker::operator=(TestBroker&&) noexcept = default;
TestBroker::~TestBroker() = default;

std::string TestBroker::amqp_uri() const { return text_at(running_->facts, "amqp_url"); }
std::string TestBroker::sqs_url() const { return text_at(running_->facts, "sqs_url"); }
std::string TestBroker::http_url() const { return text_at(running_->facts, "http_url"); }
std::string TestBroker::token() const { return text_at(running_->facts, "token"); }

Reply TestBroker::call(std::string_view method, std::string_view path, std::string_view json) {
    return running_->call(method, path, json);
}

bool TestBroker::publish(
    std::string_view exchange, std::string_view routing_key, std::string_view body,
    std::string_view properties) {
    const std::string path = fmt::format(
        "/api/exchanges/{}/{}/publish",
        lvt::percent_encoded(text_at(running_->facts, "vhost")),
        lvt::percent_encoded(exchange.empty() ? "amq.default" : exchange));
    const json::object message{
        {"routing_key", routing_key},
        {"properties", json::parse(properties)},
        {"payload", lvt::base64_encoded(body)},
        {"payload_encoding", "base64"}};
    const Reply reply = call("POST", path, json::serialize(message));
    if (reply.status == 404) throw std::runtime_error(fmt::format("no exchange '{}'", exchange));
    if (reply.status != 200) throw std::runtime_error(reason_of(reply));
    return json::parse(reply.json).at("routed").as_bool();
}

std::vector<Event> TestBroker::events(const EventFilter& filter) { return expect(filter, 0); }

std::vector<Event> TestBroker::expect(
    const EventFilter& filter, unsigned count, std::chrono::milliseconds timeout) {
    json::object request = common_filter(filter);
    put_if_set(request, "kind", filter.kind);
    request["after"] = filter.after;
    request["count"] = count;
    request["timeout_ms"] = timeout.count();
    const json::object reply = running_->ask("POST", "/test/events", request);
    std::vector<Event> out;
    for (const json::value& one : reply.at("events").as_array())
        out.push_back(parse_event(one.as_object()));
    return out;
}

Outcome TestBroker::settle(std::chrono::milliseconds timeout) {
    const Reply reply =
        call("POST", "/test/settle", fmt::format(R"({{"timeout_ms":{}}})", timeout.count()));
    return {reply.status == 200 ? std::string() : reason_of(reply)};
}

void TestBroker::advance(std::chrono::milliseconds duration, bool settle) {
    running_->ask("POST", "/test/clock", {{"advance_ms", duration.count()}, {"settle", settle}});
}

void TestBroker::freeze(bool frozen) { running_->ask("POST", "/test/clock", {{"freeze", frozen}}); }

std::uint64_t TestBroker::fault(const FaultRule& rule) {
    json::object request = common_filter(rule);
    if (rule.action) request["do"] = kFaultActions.at(static_cast<std::size_t>(*rule.action));
    put_if_set(request, "on", rule.on);
    put_if_set(request, "node", rule.node);
    put_if_set(request, "skip", rule.skip);
    put_if_set(request, "times", rule.times);
    put_if_set(request, "store", rule.store);
    put_if_set(request, "code", rule.code);
    put_if_set(request, "text", rule.text);
    return running_->ask("POST", "/test/faults", request).at("id").to_number<std::uint64_t>();
}

void TestBroker::release(std::uint64_t fault) {
    running_->ask("DELETE", fmt::format("/test/faults/{}", fault));
}

Outcome TestBroker::all_faults_fired() {
    const json::object reply = running_->ask("GET", "/test/faults");
    Outcome outcome;
    for (const json::value& rule : reply.at("unfired").as_array())
        outcome.reason +=
            fmt::format("a rule never fired: {}\n", text_at(rule.as_object(), "description"));
    return outcome;
}

std::string TestBroker::Node::amqp_uri() const {
    return text_at(running_->facts.at("nodes").at(index_).as_object(), "amqp_url");
}

void TestBroker::Node::change(const char* action) const {
    running_->ask("POST", fmt::format("/test/nodes/{}", index_), {{"do", action}});
}

void TestBroker::change_all(const char* action) {
    for (unsigned i = 0; i < running_->facts.at("nodes").as_array().size(); ++i)
        node(i).change(action);
}

void TestBroker::stop() { change_all("stop"); }
void TestBroker::crash() { change_all("crash"); }
void TestBroker::start() { change_all("start"); }
TestBroker::Node TestBroker::node(unsigned index) { return {*running_, index}; }

TestBroker::Node TestBroker::leader_of(std::string_view queue, std::chrono::milliseconds timeout) {
    const json::object request{{"queue", queue}, {"timeout_ms", timeout.count()}};
    return node(running_->ask("POST", "/test/leader", request).at("node").to_number<unsigned>());
}

void TestBroker::heal() { running_->ask("POST", "/test/heal"); }
void TestBroker::reset() { running_->ask("POST", "/test/reset"); }
std::string TestBroker::report() { return text_at(running_->ask("GET", "/test/report"), "text"); }

}  // namespace leveret
