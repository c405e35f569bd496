#include "broker/testkit/settle.h"

#include "broker/management/json/json_values.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

namespace lvt::testkit {

namespace {

using Statuses = std::vector<NodeStatus>;
/// The messages of these queues wait for a consumer that a fault has taken away. The key is the
/// virtual host and the name, and the value is a sentence that says so.
using Deserted = std::map<std::pair<Bytes, Bytes>, Bytes>;

/// Only a heal ends the work on a link that is cut, so it counts as that of a client.
void list_streams(const Statuses& nodes, const SettleOptions& options, std::vector<Bytes>& out) {
    for (const NodeStatus& from : nodes) {
        for (const auto& stream : from.work.streams) {
            const auto to = std::ranges::find_if(
                nodes, [&](const NodeStatus& one) { return one.work.node == stream.first; });
            if (from.is_isolated || (to != nodes.end() && to->is_isolated)) {
                if (stream.second.is_busy && options.includes_clients)
                    out.push_back(fmt::format("node {} waits for a link that is cut", from.node));
            } else if (to == nodes.end() || !to->work.streams.contains(from.work.node)) {
                out.push_back(fmt::format("node {} has not noticed a lost link", from.node));
            } else if (
                stream.second.is_busy ||
                to->work.streams.at(from.work.node).received != stream.second.sent) {
                out.push_back(fmt::format("node {} sends to node {}", from.node, to->node));
            }
        }
    }
}

/// A replicated queue has no timers until it has a leader, which a majority will soon elect.
void list_elections(const Statuses& nodes, std::size_t cluster_size, std::vector<Bytes>& out) {
    const auto linked = std::ranges::count(nodes, false, &NodeStatus::is_isolated);
    const bool has_majority = 2 * static_cast<std::size_t>(linked) > cluster_size;
    std::set<std::tuple<ByteView, ByteView, bool, cluster::NodeId>> led;
    for (const NodeStatus& node : nodes) {
        for (const NodeStatus::Queue& queue : node.queues) {
            if (queue.is_here && !node.is_isolated)
                led.emplace(queue.vhost, queue.name, queue.is_delay_queue, node.work.node);
        }
    }
    std::set<Bytes> sentences;
    for (const NodeStatus& node : nodes) {
        for (const NodeStatus::Queue& queue : node.queues) {
            if (!queue.is_replicated) continue;
            const cluster::NodeId leader = queue.is_here ? node.work.node : queue.leader;
            if (node.is_isolated && queue.is_here) {
                sentences.insert(fmt::format("node {} has not noticed its isolation", node.node));
            } else if (
                has_majority && !node.is_isolated &&
                !led.contains({queue.vhost, queue.name, queue.is_delay_queue, leader})) {
                sentences.insert(fmt::format("'{}' has no leader", queue.name));
            }
        }
    }
    out.insert(out.end(), sentences.begin(), sentences.end());
}

void list_backlogs(const Statuses& nodes, const SettleOptions& options, std::vector<Bytes>& out) {
    std::map<std::pair<ByteView, ByteView>, ByteView> consumers;
    for (const NodeStatus& node : nodes) {
        for (const NodeStatus::Consumer& one : node.consumers)
            consumers[{one.vhost, one.queue}] = one.description;
    }
    std::set<Bytes> missing(options.empty.begin(), options.empty.end());
    for (const NodeStatus& node : nodes) {
        for (const NodeStatus::Queue& queue : node.queues) {
            if (!queue.is_here || queue.is_delay_queue) continue;
            missing.erase(queue.name);
            const auto consumer = consumers.find({queue.vhost, queue.name});
            const std::uint64_t count = queue.ready + queue.unacked;
            if (queue.has_deliveries && consumer != consumers.end()) {
                out.push_back(
                    fmt::format(
                        "queue '{}' has {} ready for {}",
                        queue.name,
                        queue.ready,
                        consumer->second));
            } else if (count > 0 && std::ranges::count(options.empty, queue.name) > 0) {
                out.push_back(fmt::format("queue '{}' is not empty: it has {}", queue.name, count));
            }
        }
    }
    for (const Bytes& name : missing) out.push_back(fmt::format("no node has a queue '{}'", name));
}

Deserted find_deserted(const KitState& kit, const Statuses& nodes, const SettleOptions& options) {
    Deserted out;
    if (!options.includes_clients || options.ignores_lost_consumers) return out;
    for (const NodeStatus& node : nodes) {
        for (const NodeStatus::Queue& queue : node.queues) {
            if (!queue.has_deliveries && queue.fetched_ahead == 0) continue;
            const auto consumer = kit.lost_consumers.find(queue.vhost, queue.name);
            if (consumer && !(consumer->is_link && options.ignores_lost_links))
                out[{queue.vhost, queue.name}] = fmt::format(
                    "queue '{}' has {} ready, and {} has not returned after a fault (pass "
                    "ignore_lost_consumers if it is not meant to)",
                    queue.name,
                    queue.ready,
                    consumer->description);
        }
    }
    return out;
}

void give_up(KitState& kit, const Deserted& queues, Milliseconds timeout) {
    for (const auto& [queue, sentence] : queues) {
        kit.warnings.add(
            "deserted " + queue.second,
            fmt::format(
                "settle has waited {} ms in vain: {}. With the option strict, this is a failure",
                timeout.count(),
                sentence));
        kit.lost_consumers.remove(queue.first, queue.second);
    }
}

std::vector<Bytes> list_busy(KitState& kit, const Statuses& nodes, const SettleOptions& options) {
    std::vector<Bytes> out;
    for (const NodeStatus& node : nodes) {
        if (!options.includes_clients) break;
        out.insert(out.end(), node.held.begin(), node.held.end());
        if (node.work.awaits_leader)
            out.push_back(fmt::format("clients of node {} wait for a leader", node.node));
    }
    if (options.includes_clients) list_backlogs(nodes, options, out);
    for (const NodeStatus& node : nodes) {
        for (const Bytes& task : node.work.tasks)
            out.push_back(fmt::format("node {} {}", node.node, task));
    }
    list_streams(nodes, options, out);
    list_elections(nodes, kit.nodes.size(), out);
    return out;
}

bool is_unchanged(const Statuses& before, const Statuses& after, const SettleOptions& options) {
    return std::ranges::equal(before, after, [&](const NodeStatus& one, const NodeStatus& other) {
        return one.node == other.node && one.own_activity == other.own_activity &&
               one.work.streams == other.work.streams &&
               (!options.includes_clients || one.activity == other.activity);
    });
}

std::optional<Answer> refuse_auto_acks(const KitState& kit, const SettleOptions& options) {
    if (!options.includes_clients || options.ignores_auto_ack) return std::nullopt;
    const std::set<Bytes> consumers = kit.record.auto_acks();
    if (consumers.empty()) return std::nullopt;
    const Bytes reason = fmt::format(
        "settle cannot see the work behind an automatic ack, which went to {}; wait for an event "
        "with expect, use manual acks, or pass ignore_auto_ack",
        fmt::join(consumers, " and to "));
    return Answer::failure(409, "auto_ack", broker::json_text(reason));
}

Answer not_settled(std::vector<Bytes> busy, Milliseconds timeout) {
    if (busy.empty()) busy.emplace_back("clients or timers keep causing new work");
    Answer answer = Answer::timeout(
        broker::json_text(
            fmt::format("not settled within {} ms: {}", timeout.count(), fmt::join(busy, "; "))));
    answer.body["busy"] = broker::json_texts(busy);
    return answer;
}

/// Waits for one timeout. If that passes, and all other work was done at some time, it sets
/// `only_left` to the queues that are still deserted.
Answer run_rounds(
    KitState& kit, const SettleOptions& options, std::optional<Milliseconds>* next_deadline_in,
    Deserted& only_left) {
    // The first rounds follow each other at once, and are made however slow the machine is.
    constexpr int quick_rounds = 8;
    const Milliseconds deadline = kit.clock.now().monotonic + options.timeout;
    std::optional<Statuses> idle;
    bool was_only_deserted = false;
    for (int round = 1;; ++round) {
        if (kit.nodes.is_closed()) return Answer::closed();
        Statuses nodes = inspect_nodes(kit);
        if (auto refusal = refuse_auto_acks(kit, options)) return std::move(*refusal);
        std::vector<Bytes> busy = list_busy(kit, nodes, options);
        Deserted deserted = find_deserted(kit, nodes, options);
        was_only_deserted = was_only_deserted || (busy.empty() && !deserted.empty());
        for (const auto& [queue, sentence] : deserted) busy.push_back(sentence);
        if (busy.empty() && idle && is_unchanged(*idle, nodes, options)) {
            for (const NodeStatus& node : nodes) {
                if (!next_deadline_in || !node.next_deadline_in) continue;
                *next_deadline_in = std::min(
                    next_deadline_in->value_or(Milliseconds::max()), *node.next_deadline_in);
            }
            return {};
        }
        const bool needs_second_round = busy.empty() && !idle;
        idle = busy.empty() ? std::optional(std::move(nodes)) : std::nullopt;
        if (round < quick_rounds || needs_second_round) continue;
        if (kit.clock.now().monotonic >= deadline) {
            if (was_only_deserted) only_left = std::move(deserted);
            return not_settled(std::move(busy), options.timeout);
        }
        if (!idle) kit.nodes.pause(Milliseconds(std::min(round / quick_rounds, 5)));
    }
}

}  // namespace

SettleOptions SettleOptions::read(Request& request) {
    SettleOptions options;
    options.timeout = request.timeout();
    options.ignores_auto_ack = request.flag("ignore_auto_ack").value_or(false);
    options.ignores_lost_consumers = request.flag("ignore_lost_consumers").value_or(false);
    const auto names = request.list("empty", boost::json::kind::string);
    for (const auto& name : names.value_or(boost::json::array()))
        options.empty.emplace_back(name.get_string());
    return options;
}

std::vector<NodeStatus> inspect_nodes(KitState& kit) {
    Statuses out;
    kit.nodes.for_each([&](NodeProbe& node) { out.push_back(node.inspect()); });
    for (NodeStatus& node : out) node.is_isolated = kit.nodes.is_isolated(node.node);
    return out;
}

void read_input(KitState& kit) {
    constexpr int rounds_max = 1000;
    bool has_input = true;
    for (int round = 0; has_input && round < rounds_max; ++round) {
        has_input = false;
        kit.nodes.for_each([&](NodeProbe& node) { has_input = node.has_input() || has_input; });
    }
}

Answer wait_until_settled(
    KitState& kit, const SettleOptions& options, std::optional<Milliseconds>* next_deadline_in) {
    Deserted only_left;
    Answer answer = run_rounds(kit, options, next_deadline_in, only_left);
    if (only_left.empty() || kit.features.is_strict()) return answer;
    give_up(kit, only_left, options.timeout);
    // The wait for the lost consumers has used up the time that other clients need to fall idle.
    return run_rounds(kit, options, next_deadline_in, only_left);
}

Answer advance_clock(KitState& kit, Milliseconds duration, const SettleOptions& options) {
    constexpr std::uint64_t steps_max = 100'000;
    Milliseconds left = duration;
    for (std::uint64_t steps = 0;; ++steps) {
        std::optional<Milliseconds> next;
        SettleOptions of_step = options;
        of_step.ignores_lost_links = left > Milliseconds(0);
        Answer answer =
            steps < steps_max
                ? wait_until_settled(kit, of_step, &next)
                : Answer::timeout(
                      fmt::format(
                          "there were {} deadlines on the way, so messages probably expire "
                          "in a loop",
                          steps_max));
        if (!answer.is_ok()) {
            answer.body["reason"].get_string() += fmt::format(
                " (the clock has advanced by {} of {} ms)",
                (duration - left).count(),
                duration.count());
        }
        answer.body["steps"] = steps;
        if (!answer.is_ok() || left == Milliseconds(0)) return answer;
        const Milliseconds step = std::clamp(next.value_or(left), Milliseconds(1), left);
        kit.clock.advance(step);
        kit.nodes.for_each([step](NodeProbe& node) { node.note_advance(step); });
        left -= step;
    }
}

}  // namespace lvt::testkit
