// Messages: sent, received, deleted, given back.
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

/// Lists without elements are left out: some clients do not take them.
json::object batch_json(json::array successful, json::array failed) {
    json::object out;
    if (!successful.empty()) out["Successful"] = std::move(successful);
    if (!failed.empty()) out["Failed"] = std::move(failed);
    return out;
}

/// Formats a random UUID (RFC 4122, 4.4).
Bytes message_id_of(const SentBefore& sent) {
    const std::uint64_t high = sent.message_id[0];
    const std::uint64_t low = sent.message_id[1];
    return fmt::format(
        "{:08x}-{:04x}-4{:03x}-{:04x}-{:012x}",
        high >> 32,
        high >> 16 & 0xffff,
        high & 0xfff,
        (low >> 48 & 0x3fff) | 0x8000,
        low & 0xffff'ffff'ffff);
}

Bytes sequence_number_of(const SentBefore& sent) {
    return sent.sequence_number == 0 ? Bytes() : fmt::format("{:020}", sent.sequence_number);
}

json::object sent_json(const SendEntry& entry, const SentBefore& sent) {
    json::object out{{"MessageId", message_id_of(sent)}, {"MD5OfMessageBody", entry.body_md5}};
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

std::vector<amqp::Method> make_delay_exchange(const Bytes& queue) {
    amqp::ExchangeDeclare exchange;
    exchange.exchange = delay_exchange(queue);
    exchange.type = "x-delayed-message";
    exchange.durable = true;
    exchange.arguments.add_string("x-delayed-type", "fanout");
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

/// What `wait` and the like say, or the queue's own.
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

/// One SendMessage or batch on its way.
struct Endpoint::Sending {
    SendMessages action;
    storage::QueueUid queue;
    Done done;
    json::array successful;
    std::vector<std::optional<ApiError>> errors;
    std::size_t waiting = 0;

    void end(std::size_t place, PublishEnd end, const SentBefore& sent) {
        if (end == PublishEnd::durable)
            successful.push_back(sent_json(action.entries[place], sent));
        else
            errors[place] = error_of_publish(end);
        if (--waiting == 0) finish();
    }
    void finish() {
        if (!action.is_batch) {
            if (errors[0]) return answer(done, std::move(*errors[0]));
            return answer(done, std::move(successful[0].get_object()));
        }
        json::array failed;
        for (const FailedEntry& one : action.failed)
            failed.push_back(failed_json(one.id, one.error));
        for (std::size_t i = 0; i < errors.size(); ++i)
            if (errors[i]) failed.push_back(failed_json(action.entries[i].id, *errors[i]));
        answer(done, batch_json(std::move(successful), std::move(failed)));
    }
};

void Endpoint::carry_out(const Caller& caller, SendMessages& action, const Done& done) {
    const broker::QueueEntry* const queue = find(caller, action.queue, Right::write, done);
    if (!queue) return;
    if (is_alarmed())
        return answer(
            done, ApiError{ErrorCode::service_unavailable, "The broker is out of memory or disk."});
    const QueueNotes notes = notes_of(action.queue);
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
    auto sending =
        std::make_shared<Sending>(Sending{std::move(action), queue->uid, done, {}, {}, 0});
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
    const QueueNotes notes = notes_of(sending->action.queue);
    const std::size_t count = sending->action.entries.size();
    sending->errors.resize(count);
    // One more, so that it does not end before all are under way.
    sending->waiting = count + 1;
    for (std::size_t i = 0; i < count; ++i) {
        auto fault = send_one(caller, notes, sending, i);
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
    const Time now = parts_.clock.now();
    Envelope envelope;
    SentBefore sent;
    std::optional<Deduplicator::Key> key;
    if (is_fifo(queue)) {
        envelope.deduplication_id =
            entry.deduplication_id.empty() ? sha256_of(entry.body) : entry.deduplication_id;
        Bytes seen_as = envelope.deduplication_id;
        if (attribute_of(notes, "DeduplicationScope", true) == "messageGroup")
            seen_as += ' ' + entry.group_id;
        key = Deduplicator::key_of(sending->queue, seen_as);
        if (const auto before = sent_.find(*key)) {
            publisher_.after(before->publish, [sending, place, first = *before](PublishEnd end) {
                sending->end(place, end, first);
            });
            return std::nullopt;
        }
        if (sent_.is_full())
            return ApiError{
                ErrorCode::service_unavailable,
                fmt::format(
                    "The deduplication IDs of the last five minutes have reached their limit of {} "
                    "bytes of memory. Retry later.",
                    parts_.deduplication_bytes_max)};
        sent.sequence_number = next_sequence_number();
    }
    sent.message_id = {parts_.random.next(), parts_.random.next()};
    const std::int64_t delay_s = delay_of(entry, notes, is_fifo(queue));
    envelope.exchange = delay_s > 0 ? delay_exchange(queue) : Bytes();
    envelope.routing_key = queue;
    envelope.message_id = message_id_of(sent);
    envelope.sequence_number = sequence_number_of(sent);
    envelope.user = caller.user;
    envelope.sent_ms = now.wall.count();
    envelope.delay_ms = delay_s * kMsInSecond;
    envelope.retention_ms =
        static_cast<std::uint64_t>(notes.number("MessageRetentionPeriod") * kMsInSecond);
    sent.publish = publisher_.publish(
        make_message(session_.pool(), entry, envelope),
        [this, sending, place, sent, key](PublishEnd end) {
            // It may be sent again then.
            if (end != PublishEnd::durable && key) sent_.remove(*key);
            sending->end(place, end, sent);
        });
    if (key) sent_.add(*key, sending->queue, sent);
    return std::nullopt;
}

/// Ascends over restarts, as long as the clock does.
std::uint64_t Endpoint::next_sequence_number() {
    constexpr int counter_bits = 20;
    const auto wall = static_cast<std::uint64_t>(parts_.clock.now().wall.count());
    last_sequence_number_ = std::max(last_sequence_number_ + 1, wall << counter_bits);
    return last_sequence_number_;
}

void Endpoint::carry_out(const Caller& caller, ReceiveMessage& action, const Done& done) {
    const broker::QueueEntry* const queue = find(caller, action.queue, Right::read, done);
    if (!queue) return;
    if (contents_of(*queue).has_exclusive_consumer)
        return answer(
            done, ApiError{ErrorCode::access_denied, "A client of AMQP has the queue for itself."});
    const QueueNotes notes = notes_of(action.queue);
    Receive receive;
    receive.messages_max = action.messages_max;
    receive.visibility = seconds_or(action.visibility_s, notes, "VisibilityTimeout");
    receive.wait = seconds_or(action.wait_s, notes, "ReceiveMessageWaitTimeSeconds");
    receive.attempt_id = action.attempt_id;
    if (const auto redrive = redrive_of(*queue)) {
        receive.receives_max = static_cast<std::uint64_t>(redrive->receives_max);
        receive.dead_letter = [this, source = queue->name, target = redrive->dead_letter_queue](
                                  const Handout& handout, std::function<void(bool)> ended) {
            return dead_letter(source, target, handout, std::move(ended));
        };
    }
    receive.is_gone = caller.is_gone;
    receive.done = [done, action = std::move(action), region = caller.region](
                       ApiResult<std::vector<Handout>> got) {
        if (got.has_error()) return answer(done, std::move(got).error());
        done([action, region, got = std::move(*got)]() -> Answer {
            json::object out;
            // Without any there is no list either: some clients do not take an empty one.
            if (got.empty()) return out;
            json::array& messages = out["Messages"].emplace_array();
            for (const Handout& one : got)
                messages.push_back(received_message(one, action, region));
            return out;
        });
    };
    leased(queue->name).receive(std::move(receive));
}

template <class Settles, class Settle>
void Endpoint::settle(
    const Caller& caller, const Settles& action, const Done& done, Settle settle_one) {
    if (!find(caller, action.queue, Right::read, done)) return;
    LeasedQueue& queue = leased(action.queue);
    if (!queue.is_complete())
        return queue.when_complete([this, caller, action, done, settle_one](bool complete) {
            if (!complete) return answer(done, stops());
            settle(caller, action, done, settle_one);
        });
    const std::uint64_t task_before = queue.last_task();
    json::array successful;
    json::array failed;
    for (const FailedEntry& one : action.failed) failed.push_back(failed_json(one.id, one.error));
    for (const SettleEntry& entry : action.entries) {
        const std::optional<ApiError> error = settle_one(queue, entry);
        if (!action.is_batch) {
            if (error) return answer(done, *error);
            break;
        }
        if (error)
            failed.push_back(failed_json(entry.id, *error));
        else
            successful.push_back(json::object{{"Id", entry.id}});
    }
    json::object all;
    if (action.is_batch) all = batch_json(std::move(successful), std::move(failed));
    queue.when_tasks_end(task_before, [leases = &queue, done, all = std::move(all)] {
        // Acknowledgements alone wait for no disk.
        if (std::is_same_v<Settles, DeleteMessages>) return answer(done, all);
        leases->when_durable(
            [done, all](bool safe) { answer(done, safe ? Answer(all) : Answer(stops())); });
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
