#include "broker/sqs/endpoint.h"

#include "broker/core/context/session_state.h"
#include "broker/core/core.h"
#include "broker/core/topology/delay_placement.h"
#include "broker/core/topology/virtual_host.h"
#include "broker/session/amqp_call.h"
#include "broker/sqs/queues/fifo_queue.h"
#include "broker/sqs/queues/standard_queue.h"
#include "broker/sqs/wire/digest.h"
#include "broker/sqs/wire/message_answers.h"

#include <fmt/format.h>

#include <algorithm>
#include <type_traits>
#include <utility>

namespace lvt::sqs {
namespace {

std::size_t lapsed_entries_max(std::uint64_t bytes_max) {
    constexpr std::uint64_t least = 1'000;
    constexpr std::uint64_t most = 1'000'000;
    return bytes_max == 0 ? most
                          : std::clamp(bytes_max / LapsedLeases::kBytesPerEntry, least, most);
}

/// Returns the consumer's unacknowledged delivery, or null if its queue is at another node.
const broker::Unacked* find_unacked(
    const broker::Core& core, broker::LaneIndex lane, broker::SessionId session,
    broker::ChannelId channel, broker::ConsumerSlot slot, broker::DeliveryIndex index) {
    const auto& sessions = core.sessions()[lane];
    auto* const found = session.slot < sessions.size() ? sessions[session.slot].get() : nullptr;
    auto* const state = found && found->id == session ? found->channel(channel) : nullptr;
    auto* const consumer = state ? state->consumer(slot) : nullptr;
    return consumer ? consumer->unacked.find(index) : nullptr;
}

constexpr broker::ProtocolTraits kEndpointTraits{
    .confirm_needs_route = true,
    .nacks_on_alarm = true,
    .redrives_messages = true,
    .times_own_messages = true,
    .has_no_consumer_timeout = true};

}  // namespace

Endpoint::Endpoint(EndpointParts parts)
    : parts_(std::move(parts)),
      session_(
          parts_.submit,
          {.vhost = parts_.vhost, .owner = true, .peer = "SQS", .traits = kEndpointTraits}),
      lapsed_(lapsed_entries_max(parts_.lapsed_bytes_max)),
      moves_(
          {session_,
           publisher_,
           timetable_,
           parts_.clock,
           parts_.random,
           [this](const Bytes& queue) -> LeasedQueue& { return leased(queue); },
           [this](const Bytes& queue) { return Leadership::of(find(queue)); },
           [this](ByteView user, const Bytes& queue) -> std::optional<MoveTarget> {
               if (!find(queue) || !may(user, Right::write, queue)) return std::nullopt;
               return move_target(queue);
           }}),
      router_(
          {parts_.clock,
           timetable_,
           parts_.vhost,
           parts_.forwarded_bytes_max,
           [this](ByteView queue) { return find(queue); },
           [this](const Caller& caller, LeaderAction& action, const Done& done) {
               std::visit([&](auto& one) { this->carry_out(caller, one, done); }, action);
           },
           parts_.relay}) {}

Endpoint::~Endpoint() = default;

namespace {

template <class One, class... Of>
constexpr bool kIsOneOf = (std::is_same_v<One, Of> || ...);

/// These actions read and then rewrite a queue's notes, so they run one at a time per queue.
template <class One>
constexpr bool kChangesQueue = kIsOneOf<
    One, CreateQueue, DeleteQueue, SetQueueAttributes, TagQueue, UntagQueue, AddPermission,
    RemovePermission>;
template <class One>
constexpr bool kMayCreateQueue =
    kIsOneOf<One, GetQueueUrl, GetQueueAttributes, SendMessages, ReceiveMessage>;

bool includes_counts(const Bytes& attribute) {
    return attribute == "All" || attribute.starts_with("ApproximateNumberOfMessages");
}

}  // namespace

void Endpoint::perform(const Caller& caller, Action action, const Done& done) {
    const broker::User* const user = parts_.core.topology().find_user(caller.user);
    if (user && user->permissions.contains(parts_.vhost))
        std::visit([&](auto& one) { begin(caller, one, done); }, action);
    else
        answer(
            done,
            ApiError{
                ErrorCode::access_denied,
                fmt::format(
                    "access to vhost '{}' refused for user '{}'", parts_.vhost, caller.user)});
    on_timer();
}

template <class One>
void Endpoint::begin(const Caller& caller, One& action, const Done& done) {
    if constexpr (kChangesQueue<One>) {
        const Done ended = [this, queue = action.queue, done](MakeAnswer make) {
            done(std::move(make));
            changes_.end(queue);
            session_.flush();
        };
        changes_.take(action.queue, [this, caller, action, ended]() mutable {
            carry_out(caller, action, ended);
        });
    } else if constexpr (kMayCreateQueue<One>) {
        if (!parts_.creates_queues || find(action.queue) || !is_queue_name(action.queue))
            return dispatch(caller, action, done);
        CreateQueue create{action.queue, {}, {}};
        if (is_fifo(action.queue)) create.attributes["FifoQueue"] = "true";
        begin(caller, create, [this, caller, action, done](const MakeAnswer& make) mutable {
            if (make().has_error()) return done(make);
            dispatch(caller, action, done);
            session_.flush();
        });
    } else {
        dispatch(caller, action, done);
    }
}

template <class One>
void Endpoint::dispatch(const Caller& caller, One& action, const Done& done) {
    if constexpr (!std::is_constructible_v<LeaderAction, One>) {
        carry_out(caller, action, done);
    } else {
        if constexpr (std::is_same_v<One, GetQueueAttributes>) {
            if (std::ranges::none_of(action.names, includes_counts))
                return carry_out(caller, action, done);
        } else if constexpr (std::is_same_v<One, ReceiveMessage>) {
            if (!action.wait_s) action.wait_s = settings_of(action.queue).wait_s;
            // This node may still have a window from a leader that served no forwarded requests.
            if (const auto known = leased_.find(action.queue); known != leased_.end())
                (void)known->second->check_leadership();
        }
        router_.route(caller, std::move(action), done);
    }
}

void Endpoint::on_relayed(const broker::Relayed& relayed) {
    router_.on_relayed(relayed);
    on_timer();
}

void Endpoint::on_effects(broker::EffectBatch& batch) {
    session_.on_effects(batch);
    on_timer();
}

void Endpoint::on_timer() {
    if (parts_.observer) kit_timetable_.run(message_clock_.now().monotonic);
    timetable_.run(parts_.clock.now().monotonic);
    session_.flush();
}

std::optional<Milliseconds> Endpoint::next_deadline() const {
    std::optional<Milliseconds> lease = kit_timetable_.next();
    if (!lease) return timetable_.next();
    *lease += parts_.clock.now().monotonic - message_clock_.now().monotonic;
    return std::min(*lease, timetable_.next().value_or(*lease));
}

void Endpoint::forget_sends(const broker::QueueEntry& queue) {
    if (!is_fifo(queue.name)) return;
    sent_.remove_all_of(queue);
    if (!queue.here) return;
    publisher_.publish_once(
        {.queue = queue.uid, .forget_through = sent_.next_sequence_number(queue)},
        [](PublishEnd) {});
}

void Endpoint::forget_sends() {
    parts_.core.topology().for_each_entry([&](const broker::QueueEntry& queue) {
        if (find(queue.name) == &queue) forget_sends(queue);
    });
    session_.flush();
}

bool Endpoint::may(ByteView user, Right right, ByteView queue) const {
    const broker::Topology& topology = parts_.core.topology();
    const broker::VirtualHost* const vhost = topology.find_vhost(parts_.vhost);
    if (!vhost) return false;
    const broker::Principal principal{Bytes(user)};
    // As over AMQP, the default exchange leads to every queue.
    return broker::has_right(topology, principal, *vhost, right, queue) ||
           (right == Right::write &&
            broker::has_right(topology, principal, *vhost, right, "amq.default"));
}

/// Streams and exclusive, transient or auto-delete queues are invisible to SQS clients.
bool Endpoint::is_visible(const broker::QueueEntry& queue) {
    return queue.persistent && !queue.auto_delete &&
           queue.settings.type != broker::QueueType::stream;
}

const broker::QueueEntry* Endpoint::find(ByteView queue) const {
    const broker::VirtualHost* const vhost = parts_.core.topology().find_vhost(parts_.vhost);
    const broker::QueueEntry* const found = vhost ? vhost->find_queue(queue) : nullptr;
    return found && is_visible(*found) ? found : nullptr;
}

const broker::QueueEntry* Endpoint::find(
    const Caller& caller, const Bytes& queue, Right right, const Done& done) const {
    if (!may(caller.user, right, queue)) {
        answer(
            done,
            ApiError{
                ErrorCode::access_denied,
                fmt::format(
                    "Access to the resource {}/{}/{} is denied.",
                    caller.base_url,
                    kAccount,
                    queue)});
        return nullptr;
    }
    const broker::QueueEntry* const found = find(queue);
    if (!found) answer(done, no_such_queue());
    return found;
}

QueueNotes Endpoint::notes_of(ByteView queue) const {
    return find_notes(parts_.core.topology(), parts_.vhost, queue).value_or(QueueNotes());
}

MessageSettings Endpoint::settings_of(ByteView queue) const {
    return settings_.get(stored_notes(parts_.core.topology(), parts_.vhost, queue));
}

std::int64_t Endpoint::wall_s() const {
    return std::chrono::duration_cast<std::chrono::seconds>(message_clock_.now().wall).count();
}

LeasedQueue& Endpoint::leased(const Bytes& queue) {
    // Each LeasedQueue uses one of the session's 65,535 channels.
    constexpr std::size_t leased_max = 4096;
    const auto known = leased_.find(queue);
    if (known != leased_.end()) {
        (void)known->second->check_leadership();
        return *known->second;
    }
    if (leased_.size() >= leased_max)
        std::erase_if(leased_, [](const auto& one) { return one.second->is_idle(); });
    const QueueTools tools{
        session_,
        timetable_,
        parts_.clock,
        lease_timetable_,
        message_clock_,
        parts_.observer,
        parts_.random,
        in_flight_,
        lapsed_,
        [this](ByteView name) { return find(name); },
        [this](ByteView name) {
            const broker::QueueEntry* const found = find(name);
            return found ? contents_of(*found).order.ready() : 0;
        },
        [this](ByteView name) {
            const broker::QueueEntry* const found = find(name);
            return found && contents_of(*found).held;
        },
        [this](auto... place) { return find_reserved(place...); }};
    std::unique_ptr<LeasedQueue> made;
    if (is_fifo(queue))
        made = std::make_unique<FifoQueue>(tools, queue);
    else
        made = std::make_unique<StandardQueue>(tools, queue);
    return *(leased_[queue] = std::move(made));
}

std::optional<ReservedMessage> Endpoint::find_reserved(
    broker::ChannelId channel, broker::ConsumerSlot slot, broker::DeliveryIndex index) const {
    const broker::Unacked* const held =
        find_unacked(parts_.core, parts_.lane, session_.id(), channel, slot, index);
    const broker::QueueEntry* const queue =
        held ? parts_.core.topology().find_entry(held->queue) : nullptr;
    if (!queue || !queue->here) return std::nullopt;
    const broker::MessageLease* const stored = queue->here->record.leases().find(held->entry.seq);
    broker::MessageLease lease = stored ? *stored : broker::MessageLease();
    if (held->is_retry) {
        // The end of a retry is stored late, or not at all.
        const Time now = message_clock_.now();
        const Milliseconds left = held->handed_out_at - parts_.core.elapsed(now);
        lease.until_ms = static_cast<std::uint64_t>((now.wall + left).count());
    }
    return ReservedMessage{
        held->queue,
        held->entry.seq,
        held->entry.delivery_count,
        held->entry.message->persistent(),
        lease,
        held->entry.message->charge(),
        held->entry.message->published_at_ms()};
}

// ---- Actions on messages: send, receive, delete and change visibility

namespace {

constexpr std::int64_t kMsInSecond = 1000;

/// The result shares the outcome, so that it is cheap to copy.
template <class Outcome>
MakeAnswer answering(Outcome outcome) {
    return [shared = std::make_shared<const Outcome>(std::move(outcome))] {
        return answer_of(*shared);
    };
}

/// Derives the MessageId, so that the queue's record need not store it for a repeated send.
Sent fifo_sent(const Deduplicator::Key& key, std::uint64_t sequence_number) {
    constexpr std::uint64_t golden_ratio = 0x9e37'79b9'7f4a'7c15;
    const std::uint64_t mixed = sequence_number * golden_ratio;
    return {uuid_of({key[0] ^ mixed, key[1] ^ (mixed * golden_ratio)}), sequence_number};
}

ApiError error_of_publish(PublishEnd end) {
    if (end == PublishEnd::lost) return stops();
    return {
        ErrorCode::service_unavailable,
        "The queue did not accept the message: its leader is not reachable, it has reached its "
        "length limit or is being deleted, or the broker is out of memory or disk."};
}

ApiError too_many_ids(std::uint64_t bytes_max) {
    return {
        ErrorCode::service_unavailable,
        fmt::format(
            "The deduplication IDs of the last five minutes have reached their limit of {} bytes "
            "of memory. Retry later.",
            bytes_max)};
}

std::vector<amqp::Method> make_delay_exchange(const Bytes& queue) {
    amqp::ExchangeDeclare exchange;
    exchange.exchange = broker::delay_exchange(queue);
    exchange.type = "x-delayed-message";
    exchange.durable = true;
    exchange.arguments.add_string("x-delayed-type", "fanout");
    exchange.arguments.add_string("x-delayed-near-queue", queue);
    amqp::QueueBind bind;
    bind.queue = queue;
    bind.exchange = exchange.exchange;
    std::vector<amqp::Method> out;
    out.emplace_back(std::move(exchange));
    out.emplace_back(std::move(bind));
    return out;
}

bool has_delay_exchange(const broker::QueueEntry& queue) {
    const Bytes name = broker::delay_exchange(queue.name);
    return std::any_of(queue.bound_from.begin(), queue.bound_from.end(), [&](const auto* one) {
        return one->name() == name;
    });
}

/// Returns false if it is certain that none of the queue's messages is delayed.
bool may_have_delayed(const broker::QueueEntry& queue) {
    return std::ranges::any_of(queue.bound_from, [&](const broker::Exchange* exchange) {
        return exchange->delay_queue() && exchange->name() == broker::delay_exchange(queue.name) &&
               std::ranges::any_of(exchange->delay_queues, [&](const auto& delays) {
                   const broker::Queue* const here = delays->here.get();
                   return !here || here->in_transit + exchange->messages_delayed() > 0;
               });
    });
}

/// Messages of a FIFO queue have no delay of their own.
std::int64_t delay_of(const SendEntry& entry, const MessageSettings& settings, bool fifo) {
    return fifo ? settings.delay_s : entry.delay_s.value_or(settings.delay_s);
}

}  // namespace

/// The state of one SendMessage or batch in progress.
struct Endpoint::Sending : SendOutcome {
    MessageSettings settings;
    Done done;
    storage::QueueUid queue;
    /// The key is the place of the entry.
    std::map<std::size_t, ApiError> errors = {};
    std::size_t waiting = 0;
    /// The outcome of a send to a FIFO queue is unknown. Deduplication makes it safe to repeat all.
    bool is_in_doubt = false;

    void end(std::size_t place, PublishEnd end) {
        is_in_doubt = is_in_doubt || (end == PublishEnd::lost && is_fifo(action.queue));
        if (end != PublishEnd::durable) return fail(place, error_of_publish(end));
        successful.push_back(place);
        if (--waiting == 0) finish();
    }
    void fail(std::size_t place, ApiError error) {
        errors[place] = std::move(error);
        if (--waiting == 0) finish();
    }
    void finish() {
        if (is_in_doubt) return answer(done, no_leader());
        for (auto& [place, error] : errors)
            action.failed.push_back({action.entries[place].id, std::move(error)});
        done(answering<SendOutcome>(std::move(*this)));
    }
};

void Endpoint::carry_out(const Caller& caller, SendMessages& action, const Done& done) {
    const broker::QueueEntry* const queue = find(caller, action.queue, Right::write, done);
    if (!queue) return;
    if (is_alarmed())
        return answer(
            done, ApiError{ErrorCode::service_unavailable, "The broker is out of memory or disk."});
    MessageSettings settings = settings_of(action.queue);
    if (is_fifo(action.queue) && !settings.deduplicates_by_content &&
        std::ranges::any_of(
            action.entries, [](const SendEntry& one) { return one.deduplication_id.empty(); }))
        return answer(
            done,
            ApiError{
                ErrorCode::invalid_parameter_value,
                "The queue should either have ContentBasedDeduplication enabled or "
                "MessageDeduplicationId provided explicitly"});
    const bool delays =
        std::any_of(action.entries.begin(), action.entries.end(), [&](const SendEntry& one) {
            return delay_of(one, settings, is_fifo(action.queue)) > 0;
        });
    auto sending = std::make_shared<Sending>(
        Sending{{std::move(action)}, std::move(settings), done, queue->uid});
    if (!delays || has_delay_exchange(*queue)) return send(caller, sending);
    call_amqp(
        session_,
        make_delay_exchange(sending->action.queue),
        [this, caller, sending](const std::optional<amqp::AmqpError>& error) {
            if (!error) return send(caller, sending);
            answer(sending->done, ApiError{ErrorCode::service_unavailable, error->text});
        });
}

void Endpoint::send(const Caller& caller, const std::shared_ptr<Sending>& sending) {
    const std::size_t count = sending->action.entries.size();
    sending->sent.resize(count);
    sending->successful.reserve(count);
    const Time now = message_clock_.now();
    // The extra count keeps the request from finishing before all entries are published.
    sending->waiting = count + 1;
    for (std::size_t i = 0; i < count; ++i) {
        if (auto fault = send_one(caller, sending, i, now)) sending->fail(i, std::move(*fault));
    }
    if (--sending->waiting == 0) sending->finish();
}

std::optional<ApiError> Endpoint::send_one(
    const Caller& caller, const std::shared_ptr<Sending>& sending, std::size_t place, Time now) {
    const MessageSettings& settings = sending->settings;
    const SendEntry& entry = sending->action.entries[place];
    const Bytes& queue = sending->action.queue;
    const std::int64_t bytes_max = settings.message_bytes_max;
    if (static_cast<std::int64_t>(entry.bytes()) > bytes_max)
        return ApiError{
            ErrorCode::invalid_parameter_value,
            fmt::format(
                "One or more parameters are invalid. Reason: Message must be shorter than {} "
                "bytes.",
                bytes_max)};
    const broker::QueueEntry* const target = is_fifo(queue) ? find(queue) : nullptr;
    std::int64_t delay_ms = delay_of(entry, settings, is_fifo(queue)) * kMsInSecond;
    // A FIFO queue's delay exchange keeps the order, so a message must not pass by its backlog.
    if (delay_ms == 0 && target && may_have_delayed(*target)) delay_ms = 1;
    const Bytes exchange = delay_ms > 0 ? broker::delay_exchange(queue) : Bytes();
    Envelope envelope;
    envelope.exchange = exchange;
    // The queue may have been declared over AMQP, which allows longer names than SQS.
    if (!ShortView::of(queue) || !ShortView::of(envelope.exchange))
        return ApiError{ErrorCode::invalid_parameter_value, "The name of the queue is too long."};
    Sent& sent = sending->sent[place];
    Publisher::Done ended = [this, sending, place, delay_ms](PublishEnd end) {
        end_send(*sending, place, end, delay_ms > 0);
    };
    std::optional<broker::DeduplicationId> id;
    if (target) {
        envelope.deduplication_id =
            entry.deduplication_id.empty() ? sha256_of(entry.body) : entry.deduplication_id;
        const bool by_group = settings.deduplicates_by_group;
        const auto key = Deduplicator::key_of(
            envelope.deduplication_id + (by_group ? ' ' + entry.group_id : ""));
        if (const auto before = sent_.find(*target, key)) {
            sent = fifo_sent(key, before->sequence_number);
            publisher_.after(before->publish, in_leadership(queue, std::move(ended)));
            return std::nullopt;
        }
        if (sent_.is_full()) return too_many_ids(parts_.deduplication_bytes_max);
        sent = fifo_sent(key, sent_.next_sequence_number(*target));
        id = {key, sent.sequence_number, static_cast<std::uint64_t>(now.wall.count())};
    } else {
        sent.message_id = uuid_of({parts_.random.next(), parts_.random.next()});
    }
    envelope.routing_key = queue;
    envelope.message_id = sent.message_id;
    envelope.sequence_number = sent.sequence_text();
    envelope.user = caller.user;
    envelope.sent_ms = now.wall.count();
    envelope.delay_ms = delay_ms;
    envelope.retention_ms = static_cast<std::uint64_t>(settings.retention_s * kMsInSecond);
    broker::MessagePtr message = make_message(session_.pool(), entry, envelope);
    if (id)
        publish_fifo(*target, std::move(message), *id, std::move(ended));
    else
        publisher_.publish(std::move(message), std::move(ended));
    return std::nullopt;
}

void Endpoint::end_send(Sending& sending, std::size_t place, PublishEnd end, bool is_delayed) {
    if (end == PublishEnd::lost || (end == PublishEnd::durable && !is_delayed))
        return sending.end(place, end);
    // The exchange takes a delayed message even if its queue has just been deleted.
    const broker::QueueEntry* const queue = find(sending.action.queue);
    if (!queue) return sending.fail(place, no_such_queue());
    const bool remains = queue->uid == sending.queue && !queue->is_judged;
    sending.end(place, remains ? end : PublishEnd::refused);
}

void Endpoint::publish_fifo(
    const broker::QueueEntry& queue, broker::MessagePtr message, const broker::DeduplicationId& id,
    Publisher::Done done) {
    const Leadership leadership = Leadership::of(&queue);
    Publisher::Done ended = [this, leadership, id, done = std::move(done)](PublishEnd end) {
        // A message that was not stored may be sent again.
        if (end != PublishEnd::durable) sent_.remove(leadership, id.key);
        done(end);
    };
    std::uint64_t number = 0;
    if (!queue.here) {
        number = publisher_.publish(std::move(message), std::move(ended));
    } else if (message->exchange().empty() || delay_queue_beside(queue, message->exchange())) {
        number = publisher_.publish_once(
            {queue.uid, std::move(message), id}, in_leadership(queue.name, std::move(ended)));
    } else {
        // The message waits in another log first. Its ID is stored when it has arrived there.
        number = publisher_.publish(std::move(message), [=, this](PublishEnd end) {
            if (end != PublishEnd::durable) return ended(end);
            publisher_.publish_once(
                {leadership.queue, {}, id}, [ended](PublishEnd) { ended(PublishEnd::durable); });
        });
    }
    sent_.add(queue, id.key, {id.sequence_number, number});
}

Publisher::Done Endpoint::in_leadership(const Bytes& queue, Publisher::Done done) const {
    const Leadership before = Leadership::of(find(queue));
    return [this, queue, before, done = std::move(done)](PublishEnd end) {
        done(Leadership::of(find(queue)) == before ? end : PublishEnd::lost);
    };
}

void Endpoint::carry_out(const Caller& caller, ReceiveMessage& action, const Done& done) {
    const broker::QueueEntry* const queue = find(caller, action.queue, Right::read, done);
    if (!queue) return;
    if (contents_of(*queue).has_exclusive_consumer)
        return answer(
            done,
            ApiError{ErrorCode::access_denied, "An AMQP client has exclusive use of the queue."});
    const MessageSettings settings = settings_of(action.queue);
    Receive receive;
    receive.messages_max = action.messages_max;
    receive.visibility = std::chrono::seconds(action.visibility_s.value_or(settings.visibility_s));
    receive.wait = std::chrono::seconds(action.wait_s.value_or(settings.wait_s));
    receive.attempt_id = action.attempt_id;
    if (const auto redrive = redrive_of(*queue)) {
        receive.receives_max = static_cast<std::uint64_t>(redrive->receives_max);
        receive.lacks_dead_letter_queue = !find(redrive->dead_letter_queue);
        receive.dead_letter =
            [this, source = queue->name, target = redrive->dead_letter_queue](
                const ReceivedMessage& delivery, std::function<void(bool)> ended) {
                return dead_letter(source, target, delivery, std::move(ended));
            };
    }
    receive.is_gone = caller.is_gone;
    // A long poll gets no message after its user has lost the permission.
    if (receive.wait > Milliseconds(0))
        receive.is_gone = [this, is_gone = caller.is_gone, user = caller.user, name = queue->name] {
            return (is_gone && is_gone()) || !may(user, Right::read, name);
        };
    receive.done = [done, action = std::move(action), region = caller.region](
                       ApiResult<std::vector<ReceivedMessage>> got) {
        if (got.has_error()) return answer(done, std::move(got).error());
        done(answering(ReceiveOutcome{action, region, std::move(*got)}));
    };
    leased(queue->name).receive(std::move(receive));
}

template <class Settles, class Settle>
void Endpoint::settle(const Caller& caller, Settles action, const Done& done, Settle settle_one) {
    const broker::QueueEntry* const found = find(caller, action.queue, Right::read, done);
    if (!found) return;
    const bool replicates = found->replicated && found->here;
    LeasedQueue& queue = leased(action.queue);
    if (!queue.is_complete())
        return queue.when_complete([this, caller, action, done, settle_one](const auto& error) {
            if (error) return answer(done, *error);
            settle(caller, action, done, settle_one);
        });
    const std::uint64_t task_before = queue.last_task();
    SettleOutcome outcome{{}, std::move(action.failed), action.is_batch};
    outcome.successful.reserve(action.entries.size());
    for (SettleEntry& entry : action.entries) {
        if (std::optional<ApiError> error = settle_one(queue, entry))
            outcome.failed.push_back({entry.id, std::move(*error)});
        else
            outcome.successful.push_back(std::move(entry));
    }
    MakeAnswer result = answering(std::move(outcome));
    queue.when_tasks_end(task_before, [&queue, replicates, done, result = std::move(result)] {
        // A delete does not wait for the disk, unless a failover could lose it.
        if (std::is_same_v<Settles, DeleteMessages> && !replicates) return done(result);
        const auto then = [done, result](bool safe) {
            safe ? done(result) : answer(done, stops());
        };
        // An error waits too: a leader that stops has forgotten handles that the next one knows.
        replicates ? queue.when_committed(then) : queue.when_durable(then);
    });
}

void Endpoint::carry_out(const Caller& caller, DeleteMessages& action, const Done& done) {
    settle(caller, std::move(action), done, [](LeasedQueue& queue, const SettleEntry& entry) {
        return queue.remove(entry.receipt_handle);
    });
}

void Endpoint::carry_out(const Caller& caller, ChangeVisibility& action, const Done& done) {
    settle(caller, std::move(action), done, [](LeasedQueue& queue, const SettleEntry& entry) {
        return queue.set_visibility(entry.receipt_handle, std::chrono::seconds(entry.visibility_s));
    });
}

}  // namespace lvt::sqs
