// The endpoint's actions on messages: send, receive, delete and change visibility.
#include "broker/core/topology/delay_placement.h"
#include "broker/core/topology/virtual_host.h"
#include "broker/local/amqp_call.h"
#include "broker/sqs/endpoint.h"
#include "broker/sqs/wire/digest.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace lvt::sqs {

namespace json = boost::json;

namespace {

constexpr std::int64_t kMsInSecond = 1000;

json::object failed_json(const Bytes& id, const ApiError& error) {
    const ErrorName& name = name_of(error.code);
    return {
        {"Id", id},
        {"SenderFault", name.is_senders()},
        {"Code", name.old_code},
        {"Message", error.message}};
}

/// Empty lists are left out, because some clients reject them.
json::object batch_json(json::array successful, const std::vector<FailedEntry>& failed) {
    json::object out(successful.storage());
    if (!successful.empty()) out["Successful"] = std::move(successful);
    if (failed.empty()) return out;
    json::array& list = out["Failed"].emplace_array();
    for (const FailedEntry& one : failed) list.push_back(failed_json(one.id, one.error));
    return out;
}

/// Returns the answer to a batch of deletes or of changes of visibility.
MakeAnswer settled_answer(std::vector<Bytes> successful, std::vector<FailedEntry> failed) {
    return [successful = std::make_shared<const std::vector<Bytes>>(std::move(successful)),
            failed = std::move(failed)]() -> Answer {
        json::array list(make_arena());
        list.reserve(successful->size());
        for (const Bytes& id : *successful)
            list.emplace_back(json::object_kind).get_object().emplace("Id", id);
        return batch_json(std::move(list), failed);
    };
}

/// The answer to a send.
struct Sent {
    Bytes message_id;
    /// It is 0 in standard queues.
    std::uint64_t sequence_number = 0;
};

/// Derives the MessageId, so that the queue's record need not store it for a repeated send.
Sent fifo_sent(const Deduplicator::Key& key, std::uint64_t sequence_number) {
    constexpr std::uint64_t golden_ratio = 0x9e37'79b9'7f4a'7c15;
    const std::uint64_t mixed = sequence_number * golden_ratio;
    return {uuid_of({key[0] ^ mixed, key[1] ^ (mixed * golden_ratio)}), sequence_number};
}

Bytes sequence_number_of(const Sent& sent) {
    return sent.sequence_number == 0 ? Bytes() : fmt::format("{:020}", sent.sequence_number);
}

json::object sent_json(const SendEntry& entry, const Sent& sent, const json::storage_ptr& memory) {
    constexpr std::size_t fields_max = 6;
    json::object out(fields_max, memory);
    out.emplace("MessageId", sent.message_id);
    out.emplace("MD5OfMessageBody", entry.body_md5);
    if (!entry.id.empty()) out["Id"] = entry.id;
    if (!entry.attributes_md5.empty()) out["MD5OfMessageAttributes"] = entry.attributes_md5;
    if (!entry.system_attributes_md5.empty())
        out["MD5OfMessageSystemAttributes"] = entry.system_attributes_md5;
    if (sent.sequence_number != 0) out["SequenceNumber"] = sequence_number_of(sent);
    return out;
}

ApiError error_of_publish(PublishEnd end) {
    if (end == PublishEnd::lost) return stops();
    return {
        ErrorCode::service_unavailable,
        "The queue did not accept the message: its leader is not reachable, it has reached its "
        "length limit, or the broker is out of memory or disk."};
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
    exchange.exchange = delay_exchange(queue);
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
    const Bytes name = delay_exchange(queue.name);
    return std::any_of(queue.bound_from.begin(), queue.bound_from.end(), [&](const auto* one) {
        return one->name() == name;
    });
}

/// Returns the request's own number of seconds, or else the queue's attribute.
Milliseconds seconds_or(
    const std::optional<std::int64_t>& own, const QueueNotes& notes, ByteView attribute) {
    return std::chrono::seconds(own ? *own : notes.number(attribute));
}

/// Messages of a FIFO queue have no delay of their own.
std::int64_t delay_of(const SendEntry& entry, const QueueNotes& notes, bool fifo) {
    const std::int64_t queues = notes.number("DelaySeconds");
    return fifo ? queues : entry.delay_s.value_or(queues);
}

}  // namespace

/// The state of one SendMessage or batch in progress.
struct Endpoint::Sending {
    SendMessages action;
    QueueNotes notes;
    Done done;
    std::vector<Sent> sent = {};
    /// These are the places of the entries that have succeeded, in the order of their confirms.
    std::vector<std::size_t> successful = {};
    std::vector<std::optional<ApiError>> errors = {};
    std::size_t waiting = 0;
    /// The outcome of a send to a FIFO queue is unknown. Deduplication makes it safe to repeat all.
    bool is_in_doubt = false;

    void end(std::size_t place, PublishEnd end) {
        is_in_doubt = is_in_doubt || (end == PublishEnd::lost && is_fifo(action.queue));
        if (end == PublishEnd::durable)
            successful.push_back(place);
        else
            errors[place] = error_of_publish(end);
        if (--waiting == 0) finish();
    }
    void finish() {
        if (is_in_doubt) return answer(done, no_leader());
        if (!action.is_batch && errors[0]) return answer(done, std::move(*errors[0]));
        for (std::size_t i = 0; i < errors.size(); ++i)
            if (errors[i]) action.failed.push_back({action.entries[i].id, std::move(*errors[i])});
        const auto outcome = std::make_shared<const Sending>(
            Sending{std::move(action), {}, {}, std::move(sent), std::move(successful)});
        done([outcome] { return outcome->to_answer(); });
    }
    Answer to_answer() const {
        const json::storage_ptr memory = make_arena();
        if (!action.is_batch) return sent_json(action.entries[0], sent[0], memory);
        json::array list(memory);
        list.reserve(successful.size());
        for (const std::size_t place : successful)
            list.push_back(sent_json(action.entries[place], sent[place], memory));
        return batch_json(std::move(list), action.failed);
    }
};

void Endpoint::carry_out(const Caller& caller, SendMessages& action, const Done& done) {
    const broker::QueueEntry* const queue = find(caller, action.queue, Right::write, done);
    if (!queue) return;
    if (is_alarmed())
        return answer(
            done, ApiError{ErrorCode::service_unavailable, "The broker is out of memory or disk."});
    QueueNotes notes = notes_of(action.queue);
    if (is_fifo(action.queue) && !notes.flag("ContentBasedDeduplication") &&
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
            return delay_of(one, notes, is_fifo(action.queue)) > 0;
        });
    auto sending = std::make_shared<Sending>(Sending{std::move(action), std::move(notes), done});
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
    sending->errors.resize(count);
    // The extra count keeps the request from finishing before all entries are published.
    sending->waiting = count + 1;
    for (std::size_t i = 0; i < count; ++i) {
        auto fault = send_one(caller, sending->notes, sending, i);
        if (!fault) continue;
        sending->errors[i] = std::move(fault);
        --sending->waiting;
    }
    if (--sending->waiting == 0) sending->finish();
}

std::optional<ApiError> Endpoint::send_one(
    const Caller& caller, const QueueNotes& notes, const std::shared_ptr<Sending>& sending,
    std::size_t place) {
    const SendEntry& entry = sending->action.entries[place];
    const Bytes& queue = sending->action.queue;
    const std::int64_t bytes_max = notes.number("MaximumMessageSize");
    if (static_cast<std::int64_t>(entry.bytes()) > bytes_max)
        return ApiError{
            ErrorCode::invalid_parameter_value,
            fmt::format(
                "One or more parameters are invalid. Reason: Message must be shorter than {} "
                "bytes.",
                bytes_max)};
    const std::int64_t delay_s = delay_of(entry, notes, is_fifo(queue));
    Envelope envelope;
    envelope.exchange = delay_s > 0 ? delay_exchange(queue) : Bytes();
    // The queue may have been declared over AMQP, which allows longer names than SQS.
    if (!ShortView::of(queue) || !ShortView::of(envelope.exchange))
        return ApiError{ErrorCode::invalid_parameter_value, "The name of the queue is too long."};
    const Time now = message_clock_.now();
    Sent& sent = sending->sent[place];
    Publisher::Done ended = [sending, place](PublishEnd end) { sending->end(place, end); };
    std::optional<broker::DeduplicationId> id;
    const broker::QueueEntry* const target = is_fifo(queue) ? find(queue) : nullptr;
    if (target) {
        envelope.deduplication_id =
            entry.deduplication_id.empty() ? sha256_of(entry.body) : entry.deduplication_id;
        const bool by_group = attribute_of(notes, "DeduplicationScope", true) == "messageGroup";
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
    envelope.sequence_number = sequence_number_of(sent);
    envelope.user = caller.user;
    envelope.sent_ms = now.wall.count();
    envelope.delay_ms = delay_s * kMsInSecond;
    envelope.retention_ms =
        static_cast<std::uint64_t>(notes.number("MessageRetentionPeriod") * kMsInSecond);
    broker::MessagePtr message = make_message(session_.pool(), entry, envelope);
    if (id)
        publish_fifo(*target, std::move(message), *id, std::move(ended));
    else
        publisher_.publish(std::move(message), std::move(ended));
    return std::nullopt;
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
    const QueueNotes notes = notes_of(action.queue);
    Receive receive;
    receive.messages_max = action.messages_max;
    receive.visibility = seconds_or(action.visibility_s, notes, "VisibilityTimeout");
    receive.wait = seconds_or(action.wait_s, notes, "ReceiveMessageWaitTimeSeconds");
    receive.attempt_id = action.attempt_id;
    if (const auto redrive = redrive_of(*queue)) {
        receive.receives_max = static_cast<std::uint64_t>(redrive->receives_max);
        receive.dead_letter =
            [this, source = queue->name, target = redrive->dead_letter_queue](
                const ReceivedMessage& delivery, std::function<void(bool)> ended) {
                return dead_letter(source, target, delivery, std::move(ended));
            };
    }
    receive.is_gone = caller.is_gone;
    receive.done = [done, action = std::move(action), region = caller.region](
                       ApiResult<std::vector<ReceivedMessage>> got) {
        if (got.has_error()) return answer(done, std::move(got).error());
        auto received = std::make_shared<const std::vector<ReceivedMessage>>(std::move(*got));
        done([action, region, received = std::move(received)]() -> Answer {
            json::object out(make_arena());
            // An empty list is left out, because some clients reject it.
            if (received->empty()) return out;
            json::array& messages = out["Messages"].emplace_array();
            messages.reserve(received->size());
            for (const ReceivedMessage& one : *received)
                messages.push_back(received_message(one, action, region, out.storage()));
            return out;
        });
    };
    leased(queue->name).receive(std::move(receive));
}

template <class Settles, class Settle>
void Endpoint::settle(
    const Caller& caller, const Settles& action, const Done& done, Settle settle_one) {
    const broker::QueueEntry* const found = find(caller, action.queue, Right::read, done);
    if (!found) return;
    const bool replicates = found->replicated && found->here;
    LeasedQueue& queue = leased(action.queue);
    if (!queue.is_complete())
        return queue.when_complete([this, caller, action, done, settle_one](bool complete) {
            if (!complete) return answer(done, stops());
            settle(caller, action, done, settle_one);
        });
    const std::uint64_t task_before = queue.last_task();
    std::vector<Bytes> successful;
    successful.reserve(action.entries.size());
    std::vector<FailedEntry> failed = action.failed;
    for (const SettleEntry& entry : action.entries) {
        if (std::optional<ApiError> error = settle_one(queue, entry))
            failed.push_back({entry.id, std::move(*error)});
        else if (action.is_batch)
            successful.push_back(entry.id);
    }
    MakeAnswer result;
    if (action.is_batch || failed.empty())
        result = settled_answer(std::move(successful), std::move(failed));
    else
        result = [error = std::move(failed.back().error)]() -> Answer { return error; };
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
    settle(caller, action, done, [](LeasedQueue& queue, const SettleEntry& entry) {
        return queue.remove(entry.receipt_handle);
    });
}

void Endpoint::carry_out(const Caller& caller, ChangeVisibility& action, const Done& done) {
    settle(caller, action, done, [](LeasedQueue& queue, const SettleEntry& entry) {
        return queue.set_visibility(entry.receipt_handle, std::chrono::seconds(entry.visibility_s));
    });
}

}  // namespace lvt::sqs
