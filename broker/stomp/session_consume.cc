// Session: subscriptions, deliveries and their acknowledgements.
#include "broker/stomp/message_headers.h"
#include "broker/stomp/queue_headers.h"
#include "broker/stomp/session.h"
#include "protocol/base/parse_number.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker::stomp {
namespace {

/// From this size on, a body is sent from the memory of its message.
constexpr std::size_t kSharedBodyBytes = std::size_t{16} * 1024;
constexpr ByteView kIdSeparator = "@@";

/// Returns the consumer tag for a SUBSCRIBE or UNSUBSCRIBE.
Checked<Bytes> consumer_tag_of(const Frame& frame) {
    const std::optional<ByteView> id = frame.find("id");
    if (id && id->starts_with(kTempQueuePrefix))
        return Problem{
            "Invalid id",
            fmt::format("{} 'id' may not start with {}\n", frame.command, kTempQueuePrefix)};
    if (id) return fmt::format("T_{}", *id);
    if (asks_for_durability(frame))
        return Problem{"Missing Header", "Header 'id' is required for durable subscriptions"};
    if (const auto destination = frame.find("destination"))
        return fmt::format("Q_{}", *destination);
    return Problem{
        "Missing destination or id", "UNSUBSCRIBE must include a 'destination' or 'id' header"};
}

Bytes describe_tag(ByteView tag) {
    return fmt::format("\"{}='{}'\"", tag.starts_with('T') ? "id" : "destination", tag.substr(2));
}

struct MessageId {
    ByteView consumer_tag;
    ByteView session;
    std::uint64_t delivery_tag = 0;
};

/// Parses CONSUMER@@SESSION@@NUMBER. Only the first part can contain the separator.
std::optional<MessageId> parse_message_id(ByteView text) {
    const std::size_t second = text.rfind(kIdSeparator);
    if (second == ByteView::npos) return std::nullopt;
    const std::size_t first = text.substr(0, second).rfind(kIdSeparator);
    const auto number = parse_number<std::uint64_t>(text.substr(second + kIdSeparator.size()));
    if (first == ByteView::npos || number.value_or(0) == 0) return std::nullopt;
    const ByteView session = text.substr(0, second).substr(first + kIdSeparator.size());
    return MessageId{text.substr(0, first), session, *number};
}

}  // namespace

Session::Subscription* Session::subscription_at(ConsumerSlot slot) const {
    return slot > 0 && slot <= subscriptions_.size() ? subscriptions_[slot - 1].get() : nullptr;
}

Session::Done Session::subscribe(const Frame& frame) {
    const Checked<Destination> destination = destination_of(frame, config_.topic_exchange);
    if (destination.has_error()) return destination.error();
    const Checked<Bytes> tag = consumer_tag_of(frame);
    if (tag.has_error()) return tag.error();
    if (Done fits = check_new_consumer(*tag); !fits) return fits;
    Subscription subscription{*tag};
    const ByteView mode = frame.find("ack").value_or("auto");
    if (mode != "auto" && mode != "client" && mode != "client-individual")
        return unusable_header("ack", "auto, client or client-individual");
    if (mode != "auto")
        subscription.mode = mode == "client" ? AckMode::cumulative : AckMode::individual;
    const auto prefetch =
        parse_number<std::uint16_t>(trimmed(frame.find("prefetch-count").value_or("0")));
    if (!prefetch) return unusable_header("prefetch-count", "a number from 0 to 65535");
    Checked<amqp::Table> arguments = consumer_arguments(frame);
    if (arguments.has_error()) return arguments.error();
    const Checked<amqp::QueueDeclare> declare = subscribed_queue(frame, *destination);
    if (declare.has_error()) return declare.error();

    const Bytes& queue = declare->queue;
    if (destination->kind != Destination::Kind::existing_queue) request(*declare);
    if (std::exchange(prefetch_, *prefetch) != *prefetch)
        request(amqp::BasicQos{0, prefetch_, false});
    amqp::QueueBind bind;
    bind.queue = queue;
    bind.exchange = destination->exchange;
    bind.routing_key = destination->key;
    const bool binds = !destination->is_queue();
    // If the bind fails, the end of the consumer removes an auto-delete queue. Any other queue may
    // hold messages, which should follow the receipt.
    if (binds && !declare->auto_delete) request(bind);
    if (binds && !frame.find("x-queue-name") && !asks_for_durability(frame))
        subscription.unused_queue = queue;
    if (destination->kind == Destination::Kind::topic) subscription.topic_queue = queue;
    amqp::BasicConsume method;
    method.queue = queue;
    method.arguments = std::move(*arguments);
    consume(std::move(subscription), std::move(method));
    if (binds && declare->auto_delete) request(bind);
    add_receipt(frame);
    return {};
}

Checked<amqp::QueueDeclare> Session::subscribed_queue(
    const Frame& frame, const Destination& destination) {
    if (destination.kind == Destination::Kind::existing_queue)
        return declaration_of({}, destination.kind, destination.key);
    if (destination.kind == Destination::Kind::queue) {
        const auto known = remember_queue(frame, destination.key);
        if (known.has_error()) return known.error();
        return **known;
    }
    Checked<Bytes> name = subscription_queue(frame, destination.key, parts_.random);
    if (name.has_error()) return name.error();
    return declaration_of(frame, destination.kind, std::move(*name));
}

Session::Done Session::check_new_consumer(const Bytes& tag) const {
    if (!is_valid_name(tag))
        return Problem{
            "Invalid header", "A subscription's ID must be UTF-8 of at most 253 bytes.\n"};
    if (slots_by_tag_.contains(tag))
        return Problem{
            "Duplicated subscription identifier",
            fmt::format("A subscription identified by '{}' already exists.", tag),
            true};
    const auto limit = parts_.options.consumers_per_channel_max;
    if (!limit || slots_by_tag_.size() < *limit) return {};
    return problem_of(
        {amqp::ReplyCode::not_allowed,
         fmt::format("reached maximum ({}) of consumers per channel", *limit)});
}

ConsumerSlot Session::take_free_slot() {
    // An open transaction may still settle deliveries of a slot's previous consumer.
    const auto found = std::find_if(free_slots_.rbegin(), free_slots_.rend(), [this](auto slot) {
        return !extras_ || !extras_->deferred_by_slot.contains(slot);
    });
    if (found == free_slots_.rend()) {
        subscriptions_.emplace_back();
        return static_cast<ConsumerSlot>(subscriptions_.size());
    }
    const ConsumerSlot slot = std::exchange(*found, free_slots_.back());
    free_slots_.pop_back();
    return slot;
}

void Session::consume(Subscription subscription, amqp::BasicConsume method) {
    const ConsumerSlot slot = take_free_slot();
    method.consumer_tag = subscription.tag;
    method.no_ack = subscription.mode == AckMode::automatic;
    slots_by_tag_.emplace(subscription.tag, slot);
    subscriptions_[slot - 1] = std::make_unique<Subscription>(std::move(subscription));
    receipts_.on_request();
    awaited_slots_.push_back(slot);
    submit(Consume{
        parts_.id, kChannel, slot, std::make_unique<amqp::BasicConsume>(std::move(method))});
}

Session::Done Session::unsubscribe(const Frame& frame) {
    const Checked<Bytes> tag = consumer_tag_of(frame);
    if (tag.has_error()) return tag.error();
    const auto found = slots_by_tag_.find(*tag);
    if (found == slots_by_tag_.end())
        return Problem{
            "No subscription found",
            fmt::format(
                "UNSUBSCRIBE must refer to an existing subscription.\n"
                "Subscription to {} not found.\n",
                describe_tag(*tag))};
    amqp::QueueDelete method;
    method.queue = subscription_at(found->second)->topic_queue;
    cancel(found->second);
    if (asks_for_durability(frame) && !method.queue.empty()) request(std::move(method));
    add_receipt(frame);
    return {};
}

void Session::cancel(ConsumerSlot slot) {
    Subscription& one = *subscription_at(slot);
    const bool keeps = one.mode == AckMode::automatic;
    one.is_cancelling = true;
    slots_by_tag_.erase(one.tag);
    receipts_.on_request();
    awaited_slots_.push_back(slot);
    submit(Cancel{parts_.id, kChannel, slot, one.encoded, Bytes(one.tag), false, keeps});
    requeue_unacked(one);
}

/// No further delivery of the slot will come.
void Session::on_cancelled(ConsumerSlot slot) {
    for (const Deliver& delivery : pending_.take_slot(kChannel, slot)) encode(delivery);
    const std::unique_ptr<Subscription> one = std::move(subscriptions_[slot - 1]);
    free_slots_.push_back(slot);
    if (!one->is_cancelled_by_broker) return;
    send_error(
        {"Server cancelled subscription",
         fmt::format(
             "The server has canceled a subscription.\nNo more messages will be delivered for "
             "{}.\n",
             describe_tag(one->tag))},
        {"subscription", ByteView(one->tag).substr(2)});
    // The next SEND gets a new temporary queue.
    if (extras_) extras_->reply_queues.erase(one->tag.substr(2));
}

void Session::apply(const ConsumerCancelled& cancelled) {
    Subscription* const one = subscription_at(cancelled.slot);
    if (!one || one->is_cancelling) return;
    one->is_cancelling = one->is_cancelled_by_broker = true;
    slots_by_tag_.erase(one->tag);
    requeue_unacked(*one);
    on_cancelled(cancelled.slot);
}

void Session::cancel_consumer(ChannelId /*channel*/, const Bytes& tag) {
    const auto found = slots_by_tag_.find(tag);
    if (!is_open() || found == slots_by_tag_.end()) return;
    subscription_at(found->second)->is_cancelled_by_broker = true;
    cancel(found->second);
}

// Deliveries.

void Session::on_delivery(Deliver&& delivery) {
    if (state_ > State::closing) return;
    if (state_ == State::closing || (pending_.empty() && output_.size() < kOutputAheadBytes))
        return encode(delivery);
    pending_.push(std::move(delivery));
}

void Session::encode(const Deliver& delivery) {
    pending_.count_taken(delivery);
    Subscription* const to = subscription_at(delivery.slot);
    // The core has taken such a delivery back.
    if (!to || (!delivery.no_ack && (to->is_cancelling || is_closed_in_core_))) return;
    const Message& message = *delivery.message;
    const Bytes id = fmt::format("{1}{0}{2}{0}{3}", kIdSeparator, to->tag, name_, ++last_tag_);
    Bytes head;
    head.reserve(256 + message.properties().size());
    head += "MESSAGE\n";
    if (to->tag.starts_with('T')) append_header(head, "subscription", ByteView(to->tag).substr(2));
    append_header(
        head, "destination", format_destination(message.exchange(), message.routing_key()));
    append_header(head, "message-id", id);
    head += delivery.redelivered ? "redelivered:true\n" : "redelivered:false\n";
    if (!delivery.no_ack && minor_version_ == 2) append_header(head, "ack", id);
    append_property_headers(head, message.properties());
    const ByteView body = message.body();
    append_length(head, body.size());
    output_.append(head);
    if (body.size() >= kSharedBodyBytes)
        output_.append_shared(delivery.message, body);
    else
        output_.append(body);
    output_.append(kFrameEnd);
    if (!delivery.no_ack) to->unacked.push(last_tag_, delivery.slot, to->encoded++);
}

bool Session::skip_delivery(const Deliver& delivery) {
    Subscription* const to = subscription_at(delivery.slot);
    if (!is_open() || !to || to->is_cancelling) return false;
    if (!delivery.no_ack && delivery.index != to->encoded) return false;
    if (!delivery.no_ack) ++to->encoded;
    pending_.count_taken(delivery);
    return true;
}

// Acknowledgements.

Session::Done Session::acknowledge(const Frame& frame, Outcome outcome) {
    const ByteView name = minor_version_ == 2 ? "id" : "message-id";
    const std::optional<ByteView> text = frame.find(name);
    if (!text)
        return Problem{
            "Missing header",
            fmt::format("\"{}\" must include the \"{}\" header\n", frame.command, name)};
    const std::optional<MessageId> id = parse_message_id(*text);
    if (!id)
        return Problem{
            "Invalid header",
            fmt::format("\"{}\" must include a valid \"{}\" header\n", frame.command, name)};
    const auto slot = slots_by_tag_.find(id->consumer_tag);
    if (slot == slots_by_tag_.end())
        return Problem{
            "Subscription not found",
            fmt::format("Message with id \"{}\" has no subscription", *text)};
    const Checked<Transaction*> transaction = transaction_of(frame);
    if (transaction.has_error()) return transaction.error();
    Subscription& from = *subscription_at(slot->second);
    const bool multiple = from.mode == AckMode::cumulative;
    std::vector<TagMap::Entry> deferred;
    if (*transaction) from.unacked.list(id->delivery_tag, multiple, deferred);
    const auto emit = [&](const DeliveryRun& run) {
        if (!*transaction) settle(run, outcome);
    };
    // An ID of an earlier connection could acknowledge a message that the client has not seen.
    if (id->session != name_ || !(multiple ? from.unacked.settle_through(id->delivery_tag, emit)
                                           : from.unacked.settle_one(id->delivery_tag, emit)))
        return problem_of(
            {amqp::ReplyCode::precondition_failed,
             fmt::format("unknown delivery tag {}", id->delivery_tag)});
    for (const TagMap::Entry& one : deferred) (*transaction)->settlements.push_back({one, outcome});
    if (!deferred.empty()) extras().deferred_by_slot[slot->second] += deferred.size();
    add_receipt(frame);
    return {};
}

void Session::settle(const DeliveryRun& run, Outcome outcome) {
    submit(Settle(parts_.id, kChannel, run.slot, outcome, run.first, run.count));
}

/// A client cannot acknowledge the messages of a subscription that has ended.
void Session::requeue_unacked(Subscription& subscription) {
    if (subscription.unacked.empty()) return;
    subscription.unacked.settle_through(
        0, [this](const DeliveryRun& run) { settle(run, Outcome::requeue); });
}

void Session::undo(const std::vector<Settlement>& settlements) {
    for (const auto& [delivery, outcome] : settlements) {
        Subscription* const from = subscription_at(delivery.slot);
        if (from && !from->is_cancelling)
            from->unacked.restore(delivery);
        else
            settle({delivery.slot, delivery.index, 1}, Outcome::requeue);
    }
}

}  // namespace lvt::broker::stomp
