#include "broker/testkit/faults/fault_rules.h"

#include "broker/testkit/event.h"
#include "broker/testkit/request.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <limits>

namespace lvt::testkit {

namespace json = boost::json;

namespace {

/// These are in the order of FaultAction.
constexpr std::string_view kActionNames[] = {
    "nack",
    "lose_confirm",
    "lose_ack",
    "close",
    "cut",
    "silence",
    "refuse",
    "hold",
    "block",
    "cancel",
    "throttle",
    "fail",
    "lose_reply",
    "fail_entry",
    "duplicate"};

struct TriggerKind {
    std::string_view name;
    /// The letters say which filters apply: e for exchange, k for routing_key, q for queue.
    std::string_view filters;
};
constexpr TriggerKind kTriggerKinds[] = {
    {"now", "q"},
    {"connect", ""},
    {"connection.open", ""},
    {"exchange.declare", "e"},
    {"exchange.delete", "e"},
    {"exchange.bind", "ek"},
    {"exchange.unbind", "ek"},
    {"queue.declare", "q"},
    {"queue.bind", "ekq"},
    {"queue.unbind", "ekq"},
    {"queue.purge", "q"},
    {"queue.delete", "q"},
    {"basic.qos", ""},
    {"basic.consume", "q"},
    {"basic.cancel", "q"},
    {"basic.publish", "ekq"},
    {"basic.deliver", "ekq"},
    {"basic.get", "q"},
    {"basic.ack", "ekq"},
    {"basic.reject", "ekq"},
    {"confirm.select", ""},
    {"tx.select", ""},
    {"tx.commit", ""},
    {"tx.rollback", ""},
    {"sqs", "q"},
    {"sqs.SendMessage", "q"},
    {"sqs.SendMessageBatch", "q"},
    {"sqs.ReceiveMessage", "q"},
    {"sqs.DeleteMessage", "q"},
    {"sqs.DeleteMessageBatch", "q"},
    {"sqs.ChangeMessageVisibility", "q"},
    {"sqs.ChangeMessageVisibilityBatch", "q"},
    {"sqs.CreateQueue", "q"},
    {"sqs.DeleteQueue", "q"},
    {"sqs.PurgeQueue", "q"},
    {"sqs.GetQueueUrl", "q"},
    {"sqs.GetQueueAttributes", "q"},
    {"sqs.SetQueueAttributes", "q"},
    {"sqs.ListQueues", ""}};

FaultStage stage_of(FaultAction action) {
    if (action == FaultAction::lose_reply) return FaultStage::sqs_reply;
    if (action == FaultAction::fail_entry) return FaultStage::sqs_entry;
    if (action == FaultAction::duplicate) return FaultStage::sqs_delete;
    return action < FaultAction::throttle ? FaultStage::amqp : FaultStage::sqs_request;
}

/// Returns the default trigger of an action.
const char* usual_trigger(FaultAction action, bool names_client) {
    if (stage_of(action) != FaultStage::amqp) return "sqs";
    if (action == FaultAction::nack || action == FaultAction::lose_confirm) return "basic.publish";
    if (action == FaultAction::lose_ack) return "basic.ack";
    if (action == FaultAction::refuse) return names_client ? "connection.open" : "connect";
    return action == FaultAction::hold ? "basic.deliver" : "now";
}

bool goes_with(FaultAction action, std::string_view on) {
    const bool settles = on == "basic.ack" || on == "basic.reject";
    if (on.starts_with("sqs") == (stage_of(action) == FaultStage::amqp)) return false;
    switch (action) {
        case FaultAction::nack:
        case FaultAction::lose_confirm:
            return on == "basic.publish";
        case FaultAction::lose_ack:
            return settles;
        case FaultAction::refuse:
            return on == "connect" || on == "connection.open";
        case FaultAction::hold:
            return !settles && on != "now" && on != "connect";
        case FaultAction::cancel:
            return settles || on == "now" || on == "basic.consume" || on == "basic.deliver";
        case FaultAction::close:
            return on != "connect";
        case FaultAction::block:
            return on != "connect" && on != "connection.open";
        case FaultAction::fail_entry:
            return on == "sqs" || on.ends_with("Batch");
        case FaultAction::duplicate:
            return on == "sqs" || on.starts_with("sqs.DeleteMessage");
        case FaultAction::throttle:
        case FaultAction::fail:
        case FaultAction::lose_reply:
        case FaultAction::cut:
        case FaultAction::silence:
            break;
    }
    return true;
}

amqp::AmqpError read_close_error(Request& request) {
    constexpr int codes[] = {
        311, 312, 313, 320, 402, 403, 404, 405, 406, 501, 502, 503, 504, 505, 506, 530, 540, 541};
    const std::optional<Bytes> scope = request.word("scope", words_of("channel connection"));
    const std::uint64_t code = request.number("code", 999).value_or(scope == "channel" ? 406 : 320);
    amqp::AmqpError error{
        static_cast<amqp::ReplyCode>(code),
        request.text("text").value_or("closed by a fault rule")};
    error.hard = scope == "connection";
    if (std::ranges::find(codes, static_cast<int>(code)) == std::end(codes))
        request.reject(fmt::format("'code' must be one of {}", fmt::join(codes, ", ")));
    else if (scope == "channel" && error.closes_connection())
        request.reject(fmt::format("the code {} closes the connection, not a channel", code));
    return error;
}

bool read_is_unavailable(Request& request) {
    const std::uint64_t code = request.number("code", 999).value_or(500);
    if (code != 500 && code != 503) request.reject("'code' must be 500 or 503");
    return code == 503;
}

}  // namespace

WordList action_names() { return kActionNames; }
std::string_view action_name(FaultAction action) { return kActionNames[static_cast<int>(action)]; }

Bytes FaultRules::Rule::contradiction() const {
    const auto* const kind = std::ranges::find(kTriggerKinds, on, &TriggerKind::name);
    if (kind == std::end(kTriggerKinds)) {
        std::vector<std::string_view> names;
        for (const TriggerKind& one : kTriggerKinds) names.push_back(one.name);
        return check_word("trigger", on, names);
    }
    if (!goes_with(fault.action, on))
        return fmt::format("'{}' cannot be done on '{}'", action_name(fault.action), on);
    const auto lacks = [&](char filter) { return kind->filters.find(filter) == ByteView::npos; };
    const bool lacks_client = on == "connect" || on.starts_with("sqs");
    const char* const useless = exchange && lacks('e')       ? "exchange"
                                : routing_key && lacks('k')  ? "routing_key"
                                : queue && lacks('q')        ? "queue"
                                : connection && lacks_client ? "connection"
                                : vhost && lacks_client      ? "vhost"
                                                             : nullptr;
    return useless ? fmt::format("'{}' has no {} to filter by", on, useless) : Bytes();
}

bool FaultRules::Rule::matches(const Trigger& trigger) const {
    const auto allows = [](const auto& wanted, const auto& actual) {
        return !wanted || actual == *wanted;
    };
    const bool needs_confirm = fault.action == FaultAction::nack ||
                               fault.action == FaultAction::lose_confirm ||
                               (fault.action == FaultAction::hold && on == "basic.publish");
    const bool is_meant = on != "now" || trigger.rule == fault.id ||
                          (trigger.rule == 0 && fault.action == FaultAction::block);
    return (on == trigger.on || on == "sqs") && stage_of(fault.action) == trigger.stage &&
           is_meant && (!needs_confirm || trigger.is_confirmed) && allows(node, trigger.node) &&
           allows(connection, trigger.connection) && allows(vhost, trigger.vhost) &&
           allows(exchange, trigger.exchange) && allows(routing_key, trigger.routing_key) &&
           (!queue || std::ranges::find(trigger.queues, *queue) != trigger.queues.end());
}

json::object FaultRules::Rule::to_json() const {
    json::object out = given;
    out["id"] = fault.id;
    out["skip"] = skip;
    out["times"] = times;
    out["matched"] = matched;
    out["fired"] = fired;
    out["released"] = released;
    out["description"] = fmt::format("rule {}:{}", fault.id, fields_text(given));
    if (!is_unfired()) return out;
    out["problem"] = fmt::format(
        "a fault rule {}: {}",
        fired == 0 ? "never fired" : fmt::format("fired only {} of {} times", fired, times),
        ByteView(out["description"].get_string()));
    return out;
}

std::optional<Answer> FaultRules::add(
    const json::object& object, std::size_t nodes, Fault& added, bool& is_for_now) {
    constexpr std::uint64_t count_max = std::numeric_limits<std::uint32_t>::max();
    Request request(object);
    Rule rule;
    const std::optional<Bytes> given = request.word("do", kActionNames);
    if (!given) {
        request.reject(fmt::format("'do' must be one of {}", fmt::join(kActionNames, ", ")));
        return request.error();
    }
    const auto* const name = std::ranges::find(kActionNames, *given);
    const auto action = rule.fault.action = static_cast<FaultAction>(name - kActionNames);
    request.refuse_null("node connection vhost exchange routing_key queue");
    rule.node = request.number("node", nodes - 1);
    rule.connection = request.text("connection");
    rule.vhost = request.text("vhost");
    rule.exchange = request.text("exchange");
    rule.routing_key = request.text("routing_key");
    rule.queue = request.text("queue");
    const char* const usual = usual_trigger(action, rule.connection || rule.vhost);
    rule.on = request.text("on").value_or(usual);
    if (rule.on == "basic.nack") rule.on = "basic.reject";
    if (rule.on == "now" && action == FaultAction::refuse) rule.on = usual;
    is_for_now = rule.on == "now";
    const bool lasts = is_for_now || action == FaultAction::refuse || action == FaultAction::block;
    rule.skip = request.number("skip", count_max).value_or(0);
    rule.times = request.number("times", count_max).value_or(lasts ? 0 : 1);
    if (action == FaultAction::nack) rule.fault.stores = request.flag("store").value_or(false);
    if (action == FaultAction::close) rule.fault.error = read_close_error(request);
    if (action == FaultAction::fail || action == FaultAction::fail_entry)
        rule.fault.is_unavailable = read_is_unavailable(request);
    if (Bytes reason = rule.contradiction(); !reason.empty()) request.reject(std::move(reason));
    if (auto error = request.finish()) return error;
    for (const auto& field : object)
        if (!field.value().is_null()) rule.given[field.key()] = field.value();
    rule.given["on"] = rule.on;
    const std::lock_guard lock(mutex_);
    rule.fault.id = ++last_id_;
    added = rule.fault;
    rules_.emplace(last_id_, std::move(rule));
    return std::nullopt;
}

bool FaultRules::wants(std::string_view on) const {
    const std::lock_guard lock(mutex_);
    return std::ranges::any_of(
        rules_, [on](const auto& one) { return one.second.on == on && one.second.is_active(); });
}

std::optional<Fault> FaultRules::fire(const Trigger& trigger) {
    const std::lock_guard lock(mutex_);
    std::optional<Fault> out;
    for (auto& [id, rule] : rules_) {
        if (!rule.is_active() || !rule.matches(trigger)) continue;
        if (++rule.matched <= rule.skip || out) continue;
        ++rule.fired;
        out = rule.fault;
    }
    return out;
}

bool FaultRules::release(std::uint64_t id) {
    const std::lock_guard lock(mutex_);
    const auto found = rules_.find(id);
    if (found != rules_.end()) found->second.released = true;
    return found != rules_.end();
}

std::vector<std::uint64_t> FaultRules::clear() {
    const std::lock_guard lock(mutex_);
    std::vector<std::uint64_t> ids;
    for (const auto& [id, rule] : std::exchange(rules_, {})) ids.push_back(id);
    return ids;
}

Answer FaultRules::describe(std::uint64_t id) const {
    const std::lock_guard lock(mutex_);
    const auto found = rules_.find(id);
    if (found != rules_.end()) return {200, found->second.to_json()};
    return Answer::failure(404, "not_found", fmt::format("there is no fault rule {}", id));
}

json::array FaultRules::list(bool only_unfired) const {
    const std::lock_guard lock(mutex_);
    json::array out;
    for (const auto& [id, rule] : rules_)
        if (!only_unfired || rule.is_unfired()) out.push_back(rule.to_json());
    return out;
}

}  // namespace lvt::testkit
