#include "broker/testkit/kit.h"

#include "broker/core/message/reply_to.h"
#include "broker/management/json/json_values.h"
#include "broker/testkit/kit_state.h"
#include "broker/testkit/queue_queries.h"
#include "broker/testkit/request.h"
#include "broker/testkit/settle.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <map>
#include <tuple>

namespace lvt::testkit {

namespace json = boost::json;

namespace {

constexpr std::uint64_t kNumberMax = std::numeric_limits<std::int64_t>::max();
/// The clock stays before this time in the year 2096, because messages store theirs in 42 bits.
constexpr Milliseconds kClockEnd{4'000'000'000'000};

/// Adds the queues to the report, and returns their lines of its text.
Bytes report_queues(const std::vector<NodeStatus>& nodes, json::array& out) {
    std::vector<std::pair<const NodeStatus::Queue*, unsigned>> queues;
    for (const NodeStatus& node : nodes) {
        for (const NodeStatus::Queue& queue : node.queues)
            if (queue.is_here) queues.emplace_back(&queue, node.node);
    }
    std::ranges::sort(
        queues, {}, [](const auto& one) { return std::tie(one.first->vhost, one.first->name); });
    Bytes text;
    for (const auto& [queue, node] : queues) {
        const Bytes place = (queue->vhost == "/" ? "" : fmt::format(" in '{}'", queue->vhost)) +
                            (nodes.size() > 1 ? fmt::format(" on node {}", node) : "");
        if (queue->is_delay_queue) {
            if (queue->ready == 0) continue;
            text += fmt::format("  exchange {}{}: {} delayed\n", queue->name, place, queue->ready);
            continue;
        }
        text += fmt::format(
            "  {}{}: {} ready, {} unacknowledged, {} consumers\n",
            queue->name,
            place,
            queue->ready,
            queue->unacked,
            queue->consumers);
        out.push_back(
            json::object{
                {"vhost", broker::json_text(queue->vhost)},
                {"name", broker::json_text(queue->name)},
                {"node", node},
                {"ready", queue->ready},
                {"unacked", queue->unacked},
                {"consumers", queue->consumers}});
    }
    return text;
}

/// Returns the bindings of the exchanges that have routed one of these messages to no queue.
Bytes report_bindings(Nodes& nodes, const Record::Events& events) {
    std::map<std::pair<ByteView, ByteView>, std::optional<Bytes>> exchanges;
    for (const auto& event : events) {
        if (!event->is_unrouted()) continue;
        const json::object& fields = event->fields;
        const json::value* const target = fields.if_contains("dead_letter_exchange");
        const ByteView name = (target ? *target : fields.at("exchange")).get_string();
        if (!name.empty()) exchanges.try_emplace({fields.at("vhost").get_string(), name});
    }
    nodes.for_each([&](NodeProbe& node) {
        for (auto& [key, text] : exchanges)
            if (!text) text = node.describe_bindings(key.first, key.second);
    });
    Bytes out;
    for (const auto& [key, text] : exchanges)
        out += text.value_or(fmt::format("There is no exchange {}.\n", key.second));
    return out;
}

/// Without a running node, a name from the definitions cannot be looked up, so it counts as known.
bool is_known_name(KitState& state, const Bytes& name) {
    if (name.empty() || name == ByteView(broker::kReplyTo) || state.record.has_named(name))
        return true;
    std::optional<bool> exists;
    state.nodes.for_each(
        [&](NodeProbe& node) { exists = exists.value_or(false) || node.has_name(name); });
    return exists.value_or(true);
}

Bytes report_unfired(const json::array& rules) {
    Bytes never;
    Bytes seldom;
    for (const json::value& rule : rules) {
        if (rule.at("fired") == 0)
            never += fmt::format("  {}\n", ByteView(rule.at("description").get_string()));
        else
            seldom += fmt::format("  {}\n", ByteView(rule.at("problem").get_string()));
    }
    return (never.empty() ? "" : "Fault rules that never fired:\n" + never) +
           (seldom.empty() ? "" : "Fault rules that fired too seldom:\n" + seldom);
}

}  // namespace

Kit::Kit(const KitOptions& options) : state_(std::make_unique<KitState>(options)) {}
Kit::~Kit() = default;

Answer Kit::events(const json::object& object) {
    Request request(object);
    const EventFilter filter(request, state_->nodes.size());
    const std::uint64_t after = request.number("after", kNumberMax).value_or(0);
    const std::uint64_t count = request.number("count", kNumberMax).value_or(0);
    const bool expects_none = request.flag("expects_none").value_or(false);
    const Milliseconds timeout =
        expects_none ? request.timeout(Milliseconds(0)) : request.timeout();
    std::vector<Bytes> names = expects_none ? filter.names() : std::vector<Bytes>();
    if (auto name = request.text("known_name")) names.push_back(std::move(*name));
    if (expects_none && count > 0) request.reject("'expects_none' does not go with a count");
    if (auto error = request.finish()) return std::move(*error);
    read_input(*state_);
    Answer answer = state_->record.find(
        filter, after, expects_none ? std::nullopt : std::optional(count), timeout);
    for (const Bytes& name : names) {
        if (answer.is_ok() && !is_known_name(*state_, name))
            return Answer::failure(
                404,
                "not_found",
                fmt::format("no queue or exchange has ever had the name '{}'", name));
    }
    return answer;
}

Answer Kit::messages(const json::object& object) { return list_messages(*state_, object); }
Answer Kit::consumers(const json::object& object) { return await_consumers(*state_, object); }

Answer Kit::settle(const json::object& object) {
    Request request(object);
    const SettleOptions options = SettleOptions::read(request);
    if (auto error = request.finish()) return std::move(*error);
    Answer answer = wait_until_settled(*state_, options);
    answer.body["last"] = state_->record.last();
    return answer;
}

Answer Kit::clock(const json::object& object) {
    KitClock& clock = state_->clock;
    Request request(object);
    const std::optional<bool> freeze = request.flag("freeze");
    const auto duration = request.number(
        "advance_ms", std::max(kClockEnd - clock.now().wall, Milliseconds(0)).count());
    const bool settles = request.flag("settle").value_or(false);
    SettleOptions options = SettleOptions::read(request);
    options.includes_clients = settles;
    if (!settles && !options.empty.empty()) request.reject("'empty' requires 'settle'");
    if (auto error = request.finish()) return std::move(*error);
    if (state_->nodes.is_closed()) return Answer::closed();
    Answer answer{200, {{"steps", 0}}};
    if (freeze || duration || settles) {
        const std::lock_guard lock(state_->clock_mutex);
        read_input(*state_);
        const bool stays_frozen = freeze.value_or(clock.is_frozen());
        // The steps are exact only if real time does not add to them.
        if (duration || settles) {
            clock.set_frozen(true);
            answer = advance_clock(*state_, Milliseconds(duration.value_or(0)), options);
        }
        clock.set_frozen(stays_frozen);
    }
    answer.body["now_ms"] = clock.now().wall.count();
    answer.body["offset_ms"] = clock.offset().count();
    answer.body["frozen"] = clock.is_frozen();
    return answer;
}

Answer Kit::add_fault(const json::object& rule) {
    if (state_->nodes.is_closed()) return Answer::closed();
    // The rule must not see what clients have sent before it.
    read_input(*state_);
    Fault fault;
    bool is_for_now = false;
    if (auto error = state_->rules.add(rule, state_->nodes.size(), fault, is_for_now))
        return std::move(*error);
    if (is_for_now) {
        state_->nodes.for_each([&](NodeProbe& node) { node.fire_now(fault); });
        read_input(*state_);
    }
    return state_->rules.describe(fault.id);
}

Answer Kit::faults() {
    read_input(*state_);
    return {200, {{"faults", state_->rules.list(false)}, {"unfired", state_->rules.list(true)}}};
}

Answer Kit::release_fault(std::uint64_t id) {
    read_input(*state_);
    if (state_->rules.release(id))
        state_->nodes.for_each([id](NodeProbe& node) { node.release(id); });
    return state_->rules.describe(id);
}

Answer Kit::reset() {
    const std::vector<std::uint64_t> rules = state_->rules.clear();
    const SettleOptions own_work{.includes_clients = false, .timeout = Milliseconds(30'000)};
    read_input(*state_);
    Answer answer = wait_until_settled(*state_, own_work);
    const auto empty_queues = [&] {
        state_->nodes.for_each([](NodeProbe& node) { node.empty_queues(); });
        if (answer.is_ok()) answer = wait_until_settled(*state_, own_work);
    };
    if (!rules.empty()) {
        // A consumer whose deliveries are held must not get the rest of its queue at the release.
        empty_queues();
        state_->nodes.for_each([&](NodeProbe& node) { node.discard(rules); });
        read_input(*state_);
    }
    empty_queues();
    // The second pass drops what the first one has requeued, or what was between two nodes.
    empty_queues();
    state_->record.clear();
    state_->lost_consumers.clear();
    const std::lock_guard lock(state_->clock_mutex);
    state_->clock.set_frozen(false);
    answer.body["last"] = state_->record.last();
    return answer;
}

Answer Kit::report(const json::object& object) {
    Request request(object);
    const std::uint64_t count = request.number("events", kNumberMax).value_or(30);
    if (auto error = request.finish()) return std::move(*error);
    read_input(*state_);
    const std::vector<NodeStatus> nodes = inspect_nodes(*state_);
    const Record::Events events = state_->record.newest(count);
    const json::array unfired = state_->rules.list(true);
    Bytes text = events.empty() ? "No events.\n" : "Last events:\n";
    for (const auto& event : events) text += fmt::format("  {}\n", event->to_text());
    json::array queues;
    const Bytes lines = report_queues(nodes, queues);
    if (!nodes.empty()) text += lines.empty() ? "No queues.\n" : "Queues:\n" + lines;
    if (!nodes.empty()) text += report_bindings(state_->nodes, events);
    Bytes held;
    for (const NodeStatus& node : nodes)
        for (const Bytes& sentence : node.held) held += fmt::format("  {}\n", sentence);
    if (!held.empty()) text += "Unfinished:\n" + held;
    text += report_unfired(unfired);
    return {
        200,
        {{"events", events_json(events)},
         {"queues", std::move(queues)},
         {"unfired", unfired},
         {"warnings", broker::json_texts(state_->warnings.all())},
         {"text", broker::json_text(text)}}};
}

void Kit::note_node(unsigned node, const char* action) {
    std::vector<Event> events(1);
    events.front().fields = {
        {"kind", "node"},
        {"time_ms", state_->clock.now().wall.count()},
        {"node", node},
        {"action", action}};
    state_->record.append(events);
}

void Kit::prepare_outage(unsigned node, bool keeps_clients) {
    state_->nodes.for_each([&](NodeProbe& probe) {
        if (probe.node() == node) probe.prepare_outage(keeps_clients);
    });
}

void Kit::note_isolated(unsigned node, bool isolated) {
    state_->nodes.set_isolated(node, isolated);
    note_node(node, isolated ? "isolate" : "heal");
}

void Kit::close() {
    state_->nodes.close();
    state_->record.close();
}

}  // namespace lvt::testkit
