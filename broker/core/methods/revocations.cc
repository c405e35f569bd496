#include "broker/core/methods/revocations.h"

#include "broker/auth/backend_outage.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/methods/event_access.h"

#include <fmt/format.h>

#include <set>

namespace lvt::broker {
namespace {

/// The decider's cache answers most checks at this interval.
constexpr Milliseconds kConsumerCheckInterval{5000};
/// At most this many sessions are checked between two pauses, which spares the login service.
constexpr int kSessionsCheckedAtOnce = 20;
constexpr Milliseconds kConsumerCheckPause{100};

struct ConsumedQueue {
    ConsumerSlot slot = 0;
    const QueueEntry* queue = nullptr;
};

/// Returns the queues of the channel's consumers, on this node and on others. Reading a table needs
/// no permission.
std::vector<ConsumedQueue> consumed_queues(Topology& topology, const ChannelState& channel) {
    std::vector<ConsumedQueue> queues;
    const auto add = [&queues](ConsumerSlot slot, const QueueEntry* queue) {
        if (queue && !queue->rules().is_table) queues.push_back({slot, queue});
    };
    for (const auto& consumer : channel.consumers)
        if (consumer && consumer->queue) add(consumer->slot, &consumer->queue->entry);
    if (!channel.remote) return queues;
    const std::vector<RemoteConsumer>& remote = channel.remote->consumers;
    for (ConsumerSlot slot = 0; slot < remote.size(); ++slot)
        if (!remote[slot].cancelled) add(slot, topology.find_entry(remote[slot].source));
    return queues;
}

Done check_queue_reader(
    const CoreContext& core, const SessionState& session, const QueueEntry& queue) {
    Done allowed = check_right(core.topology, session, Right::read, "queue", queue.name);
    if (allowed.has_error() || !queue.rules().has_events) return allowed;
    return check_event_reader(
        core, session, fmt::format("access to the events in queue '{}'", queue.name));
}

/// Fails unless the session could make all bindings of the queue again.
Done check_all_bindings(
    const Topology& topology, const SessionState& session, const QueueEntry& queue) {
    std::set<const Exchange*> checked;
    for (const Exchange* const source : queue.bound_from) {
        // A stored session subscribes only to topics. Its other bindings are an operator's.
        if (session.traits.subscribes_to_topics && source->type() != ExchangeType::topic) continue;
        if (!checked.insert(source).second) continue;
        Done allowed = check_right(topology, session, Right::read, "exchange", source->name());
        const auto& bindings = source->bindings();
        for (auto at = bindings.lower_bound({true, queue.name, {}, {}});
             allowed.has_value() && at != bindings.end() && at->first.destination == queue.name;
             ++at)
            allowed =
                check_topic_right(topology, session, Right::read, *source, at->first.routing_key);
        if (allowed.has_error()) return allowed;
    }
    return {};
}

/// Fails unless the session could make the consumer's own bindings again. Any other binding may
/// have been made by a user with more rights.
Done check_subscriber(
    const Topology& topology, const ChannelState& channel, const ConsumedQueue& consumed) {
    const SessionState& session = *channel.session;
    if (consumed.queue->exclusive || session.traits.subscribes_to_topics)
        return check_all_bindings(topology, session, *consumed.queue);
    if (consumed.slot >= channel.subscriptions.size()) return {};
    const amqp::QueueBind* const binding = channel.subscriptions[consumed.slot].get();
    if (!binding) return {};
    return check_source_right(topology, session, binding->exchange, binding->routing_key);
}

bool has_consumer(Topology& topology, const SessionState& session) {
    return std::ranges::any_of(session.channels, [&topology](const auto& one) {
        return !consumed_queues(topology, *one.second).empty();
    });
}

}  // namespace

void Revocations::enforce_changes() {
    const auto users = std::exchange(core_.changed_users, {});
    for (const auto& lane : sessions_.all()) {
        for (const auto& session : lane)
            if (session && users.contains(session->user)) enforce(*session);
    }
}

void Revocations::enforce(SessionState& session) {
    if (session.owner || session.closing) return;
    // The connection's lane checks the user_id of messages, with the right that the login gave it.
    if (session.is_impersonator && !core_.topology.rights_of(session).has_tag(kImpersonatorTag))
        sessions_.force_close(session, "the user has lost the tag impersonator");
    if (!session.vhost) return;
    for (const auto& [id, channel] : session.channels) channel->route_cache.clear();
    if (!session.access) return check_consumers(session);
    watch(session);
    continue_check(session, watched_.at(session.number).attempt = {});
}

void Revocations::check_consumers(SessionState& session) {
    std::vector<ChannelKey> keys;
    keys.reserve(session.channels.size());
    for (const auto& [id, channel] : session.channels) keys.push_back(key_of(*channel));
    const auto lacks_answer = [&] { return session.access && session.access->lacks_answer(); };
    for (const ChannelKey& key : keys) {
        ChannelState* const channel = sessions_.find_channel(key);
        if (!channel) continue;
        for (const ConsumedQueue& consumed : consumed_queues(core_.topology, *channel)) {
            const Done reads = check_queue_reader(core_, session, *consumed.queue);
            const Done subscribes =
                reads.has_value() ? check_subscriber(core_.topology, *channel, consumed) : Done();
            if (lacks_answer()) return;
            // The bindings outlast the channel, whose successor could consume the queue again.
            if (subscribes.has_error()) return sessions_.dismiss(session, subscribes.error());
            if (reads.has_value()) continue;
            sessions_.fail(*channel, reads.error());
            break;
        }
    }
}

void Revocations::watch(const SessionState& session) {
    if (watched_.try_emplace(session.number, Watched{{session.lane, session.id, {}}, {}}).second)
        due_.emplace_back(core_.now.monotonic + kConsumerCheckInterval, session.number);
}

void Revocations::continue_check(SessionState& session, AccessAttempt& attempt) {
    AccessAttempt* const outer = std::exchange(session.access->running, &attempt);
    check_consumers(session);
    session.access->running = outer;
    if (!attempt.wanted) return attempt.answers.clear();
    core_.output.access_checks.push_back(
        {session.lane,
         session.id,
         {},
         AccessCheck::kOfConsumers,
         session.decider,
         std::make_shared<const AccessQuestion>(*attempt.wanted)});
}

void Revocations::on_answer(const AccessCheck& check, AccessAnswer answer) {
    SessionState* const session = sessions_.find(check.lane, check.session);
    const auto found = session ? watched_.find(session->number) : watched_.end();
    if (found == watched_.end()) return;
    AccessAttempt& attempt = found->second.attempt;
    if (attempt.wanted != *check.question) return;
    attempt.wanted.reset();
    // The failure of a service is no refusal, so the consumers go on until the next check.
    if (is_backend_outage(answer.error) || session->closing || !session->vhost ||
        session->decider != check.decider)
        return attempt.answers.clear();
    attempt.answers[*check.question] = std::move(answer);
    continue_check(*session, attempt);
}

void Revocations::on_timer() {
    const Milliseconds now = core_.now.monotonic;
    if (next_deadline().value_or(Milliseconds::max()) > now) return;
    paused_until_ = now + kConsumerCheckPause;
    for (int left = kSessionsCheckedAtOnce; left > 0 && !due_.empty() && due_.front().first <= now;
         --left) {
        const std::uint64_t number = due_.front().second;
        due_.pop_front();
        Watched& one = watched_.at(number);
        SessionState* const session = sessions_.find(one.session.lane, one.session.session);
        if (!session || session->closing || !session->vhost ||
            !has_consumer(core_.topology, *session)) {
            watched_.erase(number);
            continue;
        }
        due_.emplace_back(now + kConsumerCheckInterval, number);
        if (!one.attempt.wanted) continue_check(*session, one.attempt);
    }
}

std::optional<Milliseconds> Revocations::next_deadline() const {
    if (due_.empty()) return std::nullopt;
    return std::max(due_.front().first, paused_until_);
}

}  // namespace lvt::broker
