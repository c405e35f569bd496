#include "broker/testkit/queue_queries.h"

#include "broker/management/json/json_values.h"
#include "broker/testkit/queue_browse.h"
#include "broker/testkit/settle.h"

#include <algorithm>
#include <limits>

namespace lvt::testkit {

namespace json = boost::json;

namespace {

constexpr Milliseconds kQueryInterval{2};

struct QueueQuery {
    QueueQuery(const KitState& kit, Request& request, std::uint64_t default_count)
        : vhost(request.text("vhost").value_or(kit.vhost)),
          queue(request.text("queue").value_or("")),
          count(request.number("count", std::numeric_limits<std::uint32_t>::max())
                    .value_or(default_count)),
          timeout(request.timeout()),
          deadline(kit.clock.now().monotonic + timeout) {
        if (queue.empty()) request.reject("'queue' must be the name of a queue");
        if (count == 0) request.reject("'count' must be at least 1");
    }

    Bytes vhost;
    Bytes queue;
    std::uint64_t count;
    Milliseconds timeout;
    Milliseconds deadline;
};

/// Says that the queue does not exist, or returns an empty string if a node knows it.
Bytes explain_missing(const std::vector<NodeStatus>& nodes, const QueueQuery& query) {
    std::vector<std::string_view> names;
    for (const NodeStatus& node : nodes) {
        for (const NodeStatus::Queue& queue : node.queues)
            if (queue.vhost == query.vhost && !queue.is_delay_queue) names.push_back(queue.name);
    }
    if (std::ranges::count(names, query.queue) > 0) return {};
    Bytes text = fmt::format("there is no queue '{}' in vhost '{}'", query.queue, query.vhost);
    if (names.empty()) return text;
    return fmt::format("{}; did you mean '{}'?", text, nearest_word(query.queue, names));
}

json::array messages_json(const std::vector<broker::MessagePreview>& messages) {
    json::array out;
    for (const broker::MessagePreview& one : messages) {
        json::object fields{
            {"exchange", broker::json_text(one.message->exchange())},
            {"routing_key", broker::json_text(one.message->routing_key())},
            {"redelivered", one.redelivered}};
        put_message(fields, *one.message);
        out.push_back(std::move(fields));
    }
    return out;
}

}  // namespace

Answer list_messages(KitState& kit, const json::object& object) {
    constexpr std::uint64_t default_count = 1000;
    Request request(object);
    const QueueQuery query(kit, request, default_count);
    if (auto error = request.finish()) return std::move(*error);
    read_input(kit);
    // This lets what was published before reach its queue. A busy broker is browsed as it is.
    (void)wait_until_settled(kit, {.includes_clients = false, .timeout = Milliseconds(0)});
    std::shared_ptr<QueueBrowse> browse;
    while (!kit.nodes.is_closed()) {
        bool is_running = false;
        std::optional<json::array> messages;
        kit.nodes.for_each([&](NodeProbe& node) {
            // Only the node's thread touches a browse. One whose node has stopped is begun anew.
            if (browse && node.has_begun(*browse) && !browse->has_failed()) {
                is_running = true;
                if (browse->is_done()) messages = messages_json(browse->messages());
            }
        });
        if (messages) return {200, {{"messages", std::move(*messages)}}};
        if (!is_running) {
            browse.reset();
            kit.nodes.for_each([&](NodeProbe& node) {
                const bool is_isolated = kit.nodes.is_isolated(node.node());
                if (!browse)
                    browse = node.browse(query.vhost, query.queue, query.count, is_isolated);
            });
            if (browse) continue;
            const std::vector<NodeStatus> nodes = inspect_nodes(kit);
            if (nodes.empty()) return Answer::failure(503, "unavailable", "no node is running");
            if (const Bytes missing = explain_missing(nodes, query); !missing.empty())
                return Answer::failure(404, "not_found", missing);
            if (kit.clock.now().monotonic >= query.deadline)
                return Answer::timeout(
                    fmt::format(
                        "no running node has the messages of queue '{}' after {} ms",
                        query.queue,
                        query.timeout.count()));
        }
        kit.nodes.pause(kQueryInterval);
    }
    return Answer::closed();
}

Answer await_consumers(KitState& kit, const json::object& object) {
    Request request(object);
    const QueueQuery query(kit, request, 1);
    if (auto error = request.finish()) return std::move(*error);
    read_input(kit);
    while (!kit.nodes.is_closed()) {
        std::size_t count = 0;
        kit.nodes.for_each(
            [&](NodeProbe& node) { count += node.count_consumers(query.vhost, query.queue); });
        if (count >= query.count) return {200, {{"consumers", count}}};
        if (kit.clock.now().monotonic >= query.deadline) {
            const Bytes missing = explain_missing(inspect_nodes(kit), query);
            return Answer::timeout(
                fmt::format(
                    "queue '{}' has {} of {} expected consumers after {} ms{}{}",
                    query.queue,
                    count,
                    query.count,
                    query.timeout.count(),
                    missing.empty() ? "" : ": ",
                    missing));
        }
        kit.nodes.pause(kQueryInterval);
    }
    return Answer::closed();
}

}  // namespace lvt::testkit
