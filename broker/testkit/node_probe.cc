#include "broker/testkit/node_probe.h"

#include "broker/core/context/session_state.h"
#include "broker/core/stream/streams.h"
#include "broker/core/topology/exchange.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/virtual_host.h"
#include "broker/sqs/endpoint.h"
#include "broker/testkit/celery.h"
#include "broker/testkit/queue_browse.h"

#include <algorithm>
#include <map>

namespace lvt::testkit {

NodeProbe::NodeProbe(unsigned node, broker::Core& core, SharedState& kit)
    : core_(core),
      kit_(kit),
      recorder_(node, core, kit, [this] { thread_->call([](broker::Core&, Time) {}); }) {
    core.set_observer(recorder_);
}

void NodeProbe::connect(
    broker::CoreThread& thread, broker::Lane& lane, sqs::Endpoint* sqs,
    std::function<void()> arm_sqs) {
    thread_ = &thread;
    lane_ = &lane;
    sqs_ = sqs;
    arm_sqs_ = std::move(arm_sqs);
    if (sqs) sqs_faults_.emplace(*sqs, recorder_, kit_);
    thread.set_tap(injector_.emplace(core_, thread, lane, recorder_, kit_.rules));
}

std::shared_ptr<QueueBrowse> NodeProbe::browse(
    ByteView vhost, ByteView queue, std::uint64_t count, bool is_isolated) {
    const broker::VirtualHost* const host = core_.topology().find_vhost(vhost);
    const broker::QueueEntry* const entry = host ? host->find_queue(queue) : nullptr;
    if (!entry || !entry->here || (entry->replicated && is_isolated)) return {};
    auto made =
        std::make_shared<QueueBrowse>(core_, *thread_, kit_.clock, recorder_, *entry, count);
    std::erase_if(browses_, [](const auto& one) { return one.expired(); });
    browses_.push_back(made);
    made->read_from(0);
    return made;
}

bool NodeProbe::has_begun(const QueueBrowse& browse) const {
    return std::ranges::any_of(browses_, [&](auto& one) { return one.lock().get() == &browse; });
}

std::size_t NodeProbe::count_consumers(ByteView vhost, ByteView queue) {
    std::size_t count = 0;
    for (const auto& [key, client] : recorder_.clients()) {
        if (!client.has_socket() || client.vhost != vhost) continue;
        for (const auto& [id, channel] : client.channels) {
            for (const auto& [slot, consumer] : channel.consumers)
                if (!channel.is_closing && consumer.is_serving() && consumer.queue == queue)
                    ++count;
        }
    }
    return count;
}

void NodeProbe::prepare_outage(bool keeps_clients) {
    core_.topology().for_each_queue(
        [&](const broker::Queue& queue) { kit_.features.note_failover(queue.entry); });
    if (keeps_clients) return;
    for (const auto& [key, client] : recorder_.clients()) {
        for (const auto& [id, channel] : client.channels)
            if (!channel.unacked.empty()) recorder_.note_lost(client, channel);
    }
}

void NodeProbe::fire_now(const Fault& fault) {
    thread_->run_turn([&](broker::Core&, Time) { injector_->fire_now(fault); });
}

void NodeProbe::release(std::uint64_t rule) {
    thread_->run_turn([&](broker::Core&, Time now) { injector_->release(rule, now); });
}

void NodeProbe::discard(const std::vector<std::uint64_t>& rules) {
    thread_->run_turn([&](broker::Core&, Time now) {
        injector_->drop_held(now);
        for (const std::uint64_t rule : rules) injector_->release(rule, now);
    });
}

void NodeProbe::empty_queues() {
    injector_->accept_publishes();
    if (sqs_) sqs_->forget_sends();
    recorder_.forget_deliveries();
    request_empty_queues();
}

void NodeProbe::request_empty_queues() {
    ++emptying_;
    thread_->administer(broker::EmptyQueues{}, [this](const broker::AdminReply& reply) {
        --emptying_;
        if (reply.left > 0) request_empty_queues();
    });
}

bool NodeProbe::has_input() {
    return std::ranges::any_of(
        lane_->drivers(), [](const auto& driver) { return driver && driver->has_input(); });
}

bool NodeProbe::has_name(ByteView name) const {
    return std::ranges::any_of(core_.topology().vhosts(), [name](const auto& entry) {
        return entry.second->find_queue(name) || entry.second->find_exchange(name);
    });
}

std::optional<Bytes> NodeProbe::describe_bindings(ByteView vhost, ByteView name) const {
    constexpr std::size_t shown_max = 20;
    const broker::VirtualHost* const host = core_.topology().find_vhost(vhost);
    const broker::Exchange* const exchange = host ? host->find_exchange(name) : nullptr;
    if (!exchange) return std::nullopt;
    const std::size_t count = exchange->bindings().size();
    Bytes text = fmt::format(
        "Bindings of {} exchange {}:{}\n", exchange->type_name(), name, count == 0 ? " none" : "");
    std::size_t shown = 0;
    for (const auto& [key, destination] : exchange->bindings()) {
        if (shown++ == shown_max) return text + fmt::format("  and {} more\n", count - shown_max);
        const char* const kind = key.to_queue ? "queue" : "exchange";
        text += fmt::format("  \"{}\" -> {} {}\n", key.routing_key, kind, key.destination);
    }
    return text;
}

NodeStatus NodeProbe::inspect() {
    if (sqs_) {
        sqs_->on_timer();
        arm_sqs_();
    }
    Time now;
    thread_->run_turn([&](broker::Core& core, Time time) {
        now = time;
        core.catch_up(time);
    });
    NodeStatus out;
    out.node = node();
    out.activity = recorder_.activity();
    out.own_activity = recorder_.own_activity();
    out.work = core_.pending_work();
    if (emptying_ > 0) out.work.tasks.emplace_back("empties its queues");
    if (out.work.next_timer) out.next_deadline_in = *out.work.next_timer - now.monotonic;
    if (const auto end = sqs_ ? sqs_->next_message_deadline() : std::nullopt)
        out.next_deadline_in =
            std::min(out.next_deadline_in.value_or(Milliseconds::max()), *end - now.wall);
    list_queues(out);
    list_clients(out);
    list_connections(out);
    injector_->list_held(out.held);
    return out;
}

void NodeProbe::list_queues(NodeStatus& out) const {
    const auto fetched = recorder_.fetched_ahead();
    core_.topology().for_each_entry([&](const broker::QueueEntry& entry) {
        NodeStatus::Queue& listed = out.queues.emplace_back();
        listed.vhost = entry.vhost->name();
        listed.is_delay_queue = entry.delays_for != nullptr;
        listed.name = entry.delays_for ? entry.delays_for->name() : entry.name;
        listed.is_replicated = entry.replicated;
        listed.leader = entry.server;
        listed.is_here = entry.here != nullptr;
        if (!entry.here) return;
        const broker::Queue& queue = *entry.here;
        listed.ready =
            queue.order.ready() + (queue.delayed ? queue.delayed->size() + queue.waiting() : 0);
        listed.unacked = queue.unacked;
        listed.consumers = queue.consumers.size();
        listed.has_deliveries = queue.stream ? has_messages_to_deliver(queue)
                                             : listed.ready > 0 && !queue.paused && !queue.delayed;
        const auto found = fetched.find(entry.uid);
        if (found == fetched.end()) return;
        listed.fetched_ahead = std::min<std::uint64_t>(found->second.size(), listed.unacked);
        listed.ready += listed.fetched_ahead;
        listed.unacked -= listed.fetched_ahead;
    });
}

void NodeProbe::list_clients(NodeStatus& out) {
    for (const auto& [key, client] : recorder_.clients()) {
        for (const auto& [id, channel] : client.channels) {
            if (channel.is_closing) continue;
            std::map<std::pair<Bytes, Bytes>, std::size_t> counts;
            for (const auto& [place, delivery] : channel.unacked)
                if (delivery.is_held) ++counts[{client.describe(delivery.tag), delivery.queue}];
            for (const auto& [holder, count] : counts) {
                out.held.push_back(
                    fmt::format(
                        "{} holds {} unacknowledged message{} of queue '{}'",
                        holder.first,
                        count,
                        count == 1 ? "" : "s",
                        holder.second));
            }
            if (std::ranges::any_of(channel.unacked, [](const auto& one) {
                    return one.second.message && has_celery_eta(*one.second.message);
                }))
                out.held.emplace_back(
                    "a Celery worker waits for a countdown or eta in real time, which the kit's "
                    "clock does not move");
            if (!channel.unconfirmed.empty())
                out.held.push_back(fmt::format("{} waits for a confirm", client.describe({})));
            for (const auto& [slot, consumer] : channel.consumers) {
                if (!consumer.is_active) continue;
                out.consumers.push_back(
                    {client.vhost, consumer.queue, client.describe(consumer.tag)});
            }
        }
    }
}

/// The sockets come last, so that input that was sent before the turn cannot be missed.
void NodeProbe::list_connections(NodeStatus& out) {
    const auto add = [&](broker::LaneIndex lane, broker::SessionId id, const char* what) {
        const Client* const client = recorder_.find(lane, id);
        out.held.push_back(
            fmt::format("{} {}", client ? client->describe({}) : Bytes("a connection"), what));
    };
    for (const auto& sessions : core_.sessions()) {
        for (const auto& session : sessions) {
            if (!session) continue;
            for (const auto& [id, channel] : session->channels) {
                const broker::Transaction& transaction = channel->transaction;
                if (!transaction.publishes.empty() || !transaction.settles.empty())
                    add(session->lane, session->id, "has an open transaction");
                if (channel->waiting) add(session->lane, session->id, "waits for the broker");
            }
            if (session->throttle_reasons != 0) add(session->lane, session->id, "is throttled");
        }
    }
    for (const auto& driver : lane_->drivers()) {
        if (!driver) continue;
        if (driver->session().has_partial_input())
            add(kSocketLane, driver->id(), "has sent only a part of a frame or message");
        else if (driver->has_input())
            add(kSocketLane, driver->id(), "has sent data that is not read yet");
    }
}

}  // namespace lvt::testkit
