#include "broker/app/test_broker/test_dispatcher.h"

#include "broker/app/test_broker/api_checks.h"
#include "broker/app/test_broker/api_relay.h"
#include "broker/testkit/request.h"
#include "protocol/base/text.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <stdexcept>

namespace lvt::broker {
namespace {

namespace json = boost::json;

/// The checks of a call throw this, and the reply is 400.
struct BadTestCall : std::runtime_error {
    using std::runtime_error::runtime_error;
};

enum class TestRoute : std::uint8_t {
    describe,
    events,
    messages,
    consumers,
    settle,
    clock,
    add_fault,
    faults,
    release,
    verify,
    node,
    leader,
    heal,
    reset,
    report,
};

struct TestRouteRow {
    http::Verb verb;
    /// A path that ends with a slash is followed by a number.
    std::string_view path;
    TestRoute route;
};

constexpr TestRouteRow kTestRoutes[] = {
    {http::Verb::get, "/test", TestRoute::describe},
    {http::Verb::post, "/test/events", TestRoute::events},
    {http::Verb::post, "/test/messages", TestRoute::messages},
    {http::Verb::post, "/test/consumers", TestRoute::consumers},
    {http::Verb::post, "/test/settle", TestRoute::settle},
    {http::Verb::post, "/test/clock", TestRoute::clock},
    {http::Verb::post, "/test/faults", TestRoute::add_fault},
    {http::Verb::get, "/test/faults", TestRoute::faults},
    {http::Verb::del, "/test/faults/", TestRoute::release},
    {http::Verb::post, "/test/verify", TestRoute::verify},
    {http::Verb::post, "/test/nodes/", TestRoute::node},
    {http::Verb::post, "/test/leader", TestRoute::leader},
    {http::Verb::post, "/test/heal", TestRoute::heal},
    {http::Verb::post, "/test/reset", TestRoute::reset},
    {http::Verb::get, "/test/report", TestRoute::report},
    {http::Verb::post, "/test/report", TestRoute::report},
};

testkit::Answer unavailable(const Error& error) {
    return testkit::Answer::failure(503, "unavailable", error.message);
}

http::Response response_of(const testkit::Answer& answer) {
    return {
        static_cast<unsigned>(answer.status), {}, "application/json", json::serialize(answer.body)};
}

json::object parse_call_body(const std::string& text) {
    if (trimmed(text).empty()) return {};
    boost::system::error_code error;
    json::value value = json::parse(text, error);
    if (error) throw BadTestCall("the body is not JSON: " + error.message());
    if (!value.is_object()) throw BadTestCall("the body must be a JSON object");
    return std::move(value.get_object());
}

std::optional<std::uint64_t> number_in_path(std::string_view text) {
    std::uint64_t number = 0;
    const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
    if (parsed.ec != std::errc() || parsed.ptr != text.data() + text.size()) return std::nullopt;
    return number;
}

json::object describe_node(const TestNodes& nodes, unsigned index) {
    const TestNodeStatus status = nodes.status(index);
    json::object out{
        {"index", index},
        {"name", status.name},
        {"state", status.state},
        {"isolated", status.isolated},
        {"amqp_url", status.amqp_url},
        {"management_url", status.management_url}};
    for (const auto& [key, url] : status.feature_urls) out[key] = url;
    if (!status.ctl_dir.empty()) out["ctl_dir"] = status.ctl_dir;
    if (!status.failure.empty()) out["failure"] = status.failure;
    return out;
}

}  // namespace

http::Response test_error(unsigned status, std::string_view error, std::string_view reason) {
    return response_of(testkit::Answer::failure(static_cast<int>(status), error, reason));
}

json::object TestDispatcher::describe() const {
    const TestNodeStatus first = nodes_.status(0);
    json::object out{{"amqp_url", first.amqp_url}};
    for (const auto& [key, url] : first.feature_urls) out[key] = url;
    for (const auto& fact : facts_) out[fact.key()] = fact.value();
    json::array& all = out["nodes"].emplace_array();
    for (unsigned i = 0; i < nodes_.size(); ++i) all.push_back(describe_node(nodes_, i));
    return out;
}

http::Response TestDispatcher::call(const http::Request& request) {
    try {
        return dispatch(request);
    } catch (const BadTestCall& fault) {
        return test_error(400, "invalid", fault.what());
    } catch (const std::exception& failure) {
        return test_error(500, "internal", failure.what());
    }
}

http::Response TestDispatcher::dispatch(const http::Request& request) {
    const std::string_view target = request.target;
    if (!target.starts_with('/') ||
        !std::ranges::all_of(target, [](char one) { return one > ' ' && one <= '~'; }))
        throw BadTestCall("the path must begin with a slash, and be percent-encoded");
    if (request.verb == http::Verb::other)
        return test_error(405, "method_not_allowed", "the method is unknown");
    const std::string_view path = target.substr(0, target.find('?'));
    if (path != "/test" && !path.starts_with("/test/")) {
        if (const std::string mistake = check_api_call(request); !mistake.empty())
            throw BadTestCall(mistake);
        if (auto response = relay_to_api(nodes_, request)) return std::move(*response);
        return test_error(503, "unavailable", "the HTTP API needs a running node");
    }
    const auto has_path = [path](const TestRouteRow& row) {
        return row.path.ends_with('/') ? path.starts_with(row.path) : path == row.path;
    };
    const auto* const row = std::ranges::find_if(kTestRoutes, [&](const TestRouteRow& one) {
        return one.verb == request.verb && has_path(one);
    });
    if (row == std::end(kTestRoutes)) {
        if (std::ranges::none_of(kTestRoutes, has_path))
            return test_error(404, "not_found", fmt::format("there is no route {}", path));
        return test_error(405, "method_not_allowed", fmt::format("{} takes another method", path));
    }
    if (path != target) throw BadTestCall("the arguments of a call belong in its JSON body");
    const std::string operand(path.substr(row->path.size()));
    const json::object body = parse_call_body(request.body);
    switch (row->route) {
        case TestRoute::describe:
            return response_of({200, describe()});
        case TestRoute::events:
            return response_of(kit_.events(body));
        case TestRoute::messages:
            return response_of(kit_.messages(body));
        case TestRoute::consumers:
            return response_of(kit_.consumers(body));
        case TestRoute::settle:
            return response_of(kit_.settle(body));
        case TestRoute::clock:
            return response_of(kit_.clock(body));
        case TestRoute::add_fault:
            return response_of(kit_.add_fault(body));
        case TestRoute::faults:
            return response_of(kit_.faults());
        case TestRoute::release:
            if (const auto id = number_in_path(operand))
                return response_of(kit_.release_fault(*id));
            return test_error(404, "not_found", fmt::format("there is no rule '{}'", operand));
        case TestRoute::node:
            return response_of(change_node(operand, body));
        case TestRoute::leader:
            return response_of(find_leader(body));
        case TestRoute::report:
            static_cast<void>(verify(0));
            return response_of(report(body));
        case TestRoute::reset:
            return response_of(reset(body));
        case TestRoute::verify:
        case TestRoute::heal:
            break;
    }
    if (const auto error = testkit::Request(body).finish()) return response_of(*error);
    if (row->route == TestRoute::verify) return response_of(verify(0));
    const Result<void> healed = nodes_.heal();
    return response_of(healed.has_error() ? unavailable(healed.error()) : testkit::Answer{});
}

testkit::Answer TestDispatcher::change_node(const std::string& index, const json::object& body) {
    const std::optional<std::uint64_t> number = number_in_path(index);
    if (!number || *number >= nodes_.size())
        return testkit::Answer::failure(
            404,
            "not_found",
            fmt::format("there is no node '{}'; the last one is {}", index, nodes_.size() - 1));
    const auto node = static_cast<unsigned>(*number);
    testkit::Request request(body);
    const auto action = request.word("do", testkit::words_of("stop crash start isolate"));
    if (!action) request.reject("'do' must be stop, crash, start or isolate");
    if (auto error = request.finish()) return std::move(*error);
    if (action == "stop" || action == "crash") {
        nodes_.stop(node, action == "crash");
    } else if (action == "start") {
        if (const Result<void> started = nodes_.start(node); started.has_error())
            return unavailable(started.error());
    } else {
        if (nodes_.size() == 1) throw BadTestCall("isolate needs a cluster: set `nodes` to 3");
        nodes_.isolate(node);
    }
    return {200, describe_node(nodes_, node)};
}

testkit::Answer TestDispatcher::find_leader(const json::object& body) {
    testkit::Request request(body);
    const std::string queue = request.text("queue").value_or("");
    const std::string vhost = request.text("vhost").value_or(nodes_.config().default_user.vhost);
    const Milliseconds timeout = request.timeout();
    if (queue.empty()) request.reject("queue: expected the name of a queue");
    if (auto error = request.finish()) return std::move(*error);
    const auto leader = nodes_.leader_of(vhost, queue, timeout);
    if (leader.has_error())
        return testkit::Answer::failure(404, "not_found", leader.error().message);
    if (*leader) return {200, {{"node", **leader}}};
    return testkit::Answer::timeout(
        fmt::format("queue '{}' has no leader after {} ms", queue, timeout.count()));
}

testkit::Answer TestDispatcher::report(const json::object& body) {
    testkit::Answer answer = kit_.report(body);
    for (unsigned i = 0; answer.is_ok() && i < nodes_.size(); ++i) {
        const TestNodeStatus status = nodes_.status(i);
        if (std::string_view(status.state) == "running" && !status.isolated) continue;
        answer.body["text"].get_string() += fmt::format(
            "Node {} is {}{}{}{}.\n",
            i,
            status.state,
            status.isolated ? " and isolated" : "",
            status.failure.empty() ? "" : ": ",
            status.failure);
    }
    return answer;
}

testkit::Answer TestDispatcher::verify(std::uint64_t after) {
    const testkit::Answer faults = kit_.faults();
    std::string reason;
    for (const json::value& rule : faults.body.at("unfired").as_array()) {
        const auto id = rule.at("id").to_number<std::uint64_t>();
        if (id <= after) continue;
        reason.append(reason.empty() ? "" : "; ").append(rule.at("problem").as_string());
        last_judged_rule_ = std::max(last_judged_rule_.load(), id);
    }
    return reason.empty() ? testkit::Answer{} : testkit::Answer::failure(409, "unfired", reason);
}

testkit::Answer TestDispatcher::reset(const json::object& body) {
    testkit::Request request(body);
    const bool verifies = request.flag("verify").value_or(false);
    if (auto error = request.finish()) return std::move(*error);
    // A rule that has failed one test already must not fail the next.
    const testkit::Answer verdict = verifies ? verify(last_judged_rule_) : testkit::Answer{};
    if (const Result<void> restored = nodes_.restore(); restored.has_error())
        return unavailable(restored.error());
    const testkit::Answer answer = kit_.reset();
    return answer.is_ok() && !verdict.is_ok() ? verdict : answer;
}

}  // namespace lvt::broker
