#include "broker/stomp/subscriptions.h"

#include "broker/stomp/message_headers.h"
#include "broker/stomp/queue_headers.h"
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

Subscriptions::Subscription* Subscriptions::subscription_at(ConsumerSlot slot) const {
    return slot > 0 && slot <= subscriptions_.size() ? subscriptions_[slot - 1].get() : nullptr;
}

Done Subscriptions::subscribe(const Frame& frame) {
    const Checked<Destination> destination = destination_of(frame, context_.config.topic_exchange);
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
    if (const std::uint16_t most = context_.config.prefetch_max; !prefetch || *prefetch > most)
        return unusable_header("prefetch-count", fmt::format("a number from 0 to {}", most));
    Checked<amqp::Table> arguments = consumer_arguments(frame);
    if (arguments.has_error()) return arguments.error();
    const Checked<amqp::QueueDeclare> declare = subscribed_queue(frame, *destination);
    if (declare.has_error()) return declare.error();

    const Bytes& queue = declare->queue;
    if (destination->kind != Destination::Kind::existing_queue) context_.request(*declare);
    if (std::exchange(context_.prefetch, *prefetch) != *prefetch)
        context_.request(amqp::BasicQos{0, context_.prefetch, false});
    amqp::QueueBind bind;
    bind.queue = queue;
    bind.exchange = destination->exchange;
    bind.routing_key = destination->key;
    const bool binds = !destination->is_queue();
    // If the bind fails, the end of the consumer removes an auto-delete queue. Any other queue may
    // hold messages, which should follow the receipt.
    if (binds && !declare->auto_delete) context_.request(bind);
    if (binds && !frame.find("x-queue-name") && !asks_for_durability(frame))
        subscription.unused_queue = queue;
    if (destination->kind == Destination::Kind::topic) subscription.topic_queue = queue;
    amqp::BasicConsume method;
    method.queue = queue;
    method.arguments = std::move(*arguments);
    consume(
        std::move(subscription),
        std::move(method),
        binds ? std::make_shared<const amqp::QueueBind>(bind) : nullptr);
    if (binds && declare->auto_delete) context_.request(bind);
    context_.add_receipt(frame);
    return {};
}

Checked<amqp::QueueDeclare> Subscriptions::subscribed_queue(
    const Frame& frame, const Destination& destination) {
    if (destination.kind == Destination::Kind::existing_queue)
        return declaration_of({}, destination.kind, destination.key);
    if (destination.kind == Destination::Kind::queue) {
        const auto known = context_.remember_queue(frame, destination.key);
        if (known.has_error()) return known.error();
        return **known;
    }
    Checked<Bytes> name = subscription_queue(frame, destination.key, context_.random);
    if (name.has_error()) return name.error();
    return declaration_of(frame, destination.kind, std::move(*name));
}

Done Subscriptions::check_new_consumer(const Bytes& tag) const {
    if (!is_valid_name(tag))
        return Problem{
            "Invalid header", "A subscription's ID must be UTF-8 of at most 253 bytes.\n"};
    if (slots_by_tag_.contains(tag))
        return Problem{
            "Duplicated subscription identifier",
            fmt::format("A subscription identified by '{}' already exists.", tag),
            true};
    const auto limit = context_.options.consumers_per_channel_max;
    if (!limit || slots_by_tag_.size() < *limit) return {};
    return problem_of(
        {amqp::ReplyCode::not_allowed,
         fmt::format("reached maximum ({}) of consumers per channel", *limit)});
}

ConsumerSlot Subscriptions::take_free_slot() {
    // An open transaction may still settle deliveries of a slot's previous consumer.
    const auto found = std::find_if(free_slots_.rbegin(), free_slots_.rend(), [this](auto slot) {
        return !deferred_by_slot_.contains(slot);
    });
    if (found == free_slots_.rend()) {
        subscriptions_.emplace_back();
        return static_cast<ConsumerSlot>(subscriptions_.size());
    }
    const ConsumerSlot slot = std::exchange(*found, free_slots_.back());
    free_slots_.pop_back();
    return slot;
}

void Subscriptions::consume(
    Subscription subscription, amqp::BasicConsume method,
    std::shared_ptr<const amqp::QueueBind> binding) {
    const ConsumerSlot slot = take_free_slot();
    method.consumer_tag = subscription.tag;
    method.no_ack = subscription.mode == AckMode::automatic;
    slots_by_tag_.emplace(subscription.tag, slot);
    subscriptions_[slot - 1] = std::make_unique<Subscription>(std::move(subscription));
    context_.receipts.on_request();
    awaited_slots_.push_back(slot);
    context_.core.submit(
        Consume{
            context_.core.id(),
            kChannel,
            slot,
            std::make_unique<amqp::BasicConsume>(std::move(method)),
            std::move(binding)});
}

Done Subscriptions::unsubscribe(const Frame& frame) {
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
    if (asks_for_durability(frame) && !method.queue.empty()) context_.request(std::move(method));
    context_.add_receipt(frame);
    return {};
}

void Subscriptions::cancel(ConsumerSlot slot) {
    Subscription& one = *subscription_at(slot);
    const bool keeps = one.mode == AckMode::automatic;
    one.is_cancelling = true;
    slots_by_tag_.erase(one.tag);
    context_.receipts.on_request();
    awaited_slots_.push_back(slot);
    context_.core.submit(
        Cancel{context_.core.id(), kChannel, slot, one.encoded, Bytes(one.tag), false, keeps});
    requeue_unacked(one);
}

void Subscriptions::on_reply(const amqp::Method& method) {
    if (std::holds_alternative<amqp::BasicCancelOk>(method)) {
        on_cancelled(awaited_slots_.pop_front());
    } else if (std::holds_alternative<amqp::BasicConsumeOk>(method)) {
        if (Subscription* const one = subscription_at(awaited_slots_.pop_front()))
            Bytes().swap(one->unused_queue);
    }
}

void Subscriptions::delete_unused_queues() {
    for (const auto& one : subscriptions_) {
        if (!one || one->unused_queue.empty()) continue;
        context_.core.open_channel(kCleanupChannel);
        context_.request(amqp::QueueDelete{.queue = one->unused_queue}, kCleanupChannel);
    }
}

/// No further delivery of the slot will come.
void Subscriptions::on_cancelled(ConsumerSlot slot) {
    for (const Deliver& delivery : context_.core.pending().take_slot(kChannel, slot))
        encode(delivery);
    const std::unique_ptr<Subscription> one = std::move(subscriptions_[slot - 1]);
    free_slots_.push_back(slot);
    if (!one->is_cancelled_by_broker) return;
    context_.send_error(
        {"Server cancelled subscription",
         fmt::format(
             "The server has canceled a subscription.\nNo more messages will be delivered for "
             "{}.\n",
             describe_tag(one->tag))},
        {"subscription", ByteView(one->tag).substr(2)});
    // The next SEND gets a new temporary queue.
    reply_queues_.erase(one->tag.substr(2));
}

void Subscriptions::on_consumer_cancelled(ConsumerSlot slot) {
    Subscription* const one = subscription_at(slot);
    if (!one || one->is_cancelling) return;
    one->is_cancelling = one->is_cancelled_by_broker = true;
    slots_by_tag_.erase(one->tag);
    requeue_unacked(*one);
    on_cancelled(slot);
}

void Subscriptions::cancel_by_broker(const Bytes& tag) {
    const auto found = slots_by_tag_.find(tag);
    if (found == slots_by_tag_.end()) return;
    subscription_at(found->second)->is_cancelled_by_broker = true;
    cancel(found->second);
}

// Deliveries.

void Subscriptions::encode(const Deliver& delivery) {
    Subscription* const to = subscription_at(delivery.slot);
    // The core has taken such a delivery back.
    if (!to || (!delivery.no_ack && (to->is_cancelling || !context_.core.is_active()))) return;
    const Message& message = *delivery.message;
    const Bytes id =
        fmt::format("{1}{0}{2}{0}{3}", kIdSeparator, to->tag, context_.name, ++last_tag_);
    Bytes head;
    head.reserve(256 + message.properties().size());
    head += "MESSAGE\n";
    if (to->tag.starts_with('T')) append_header(head, "subscription", ByteView(to->tag).substr(2));
    append_header(
        head, "destination", format_destination(message.exchange(), message.routing_key()));
    append_header(head, "message-id", id);
    head += delivery.redelivered ? "redelivered:true\n" : "redelivered:false\n";
    if (!delivery.no_ack && context_.minor_version == 2) append_header(head, "ack", id);
    append_property_headers(head, message.properties());
    const ByteView body = message.body();
    append_length(head, body.size());
    context_.output.append(head);
    if (body.size() >= kSharedBodyBytes)
        context_.output.append_shared(delivery.message, body);
    else
        context_.output.append(body);
    context_.output.append(kFrameEnd);
    if (!delivery.no_ack) to->unacked.push(last_tag_, delivery.slot, to->encoded++);
}

bool Subscriptions::skip(const Deliver& delivery) {
    Subscription* const to = subscription_at(delivery.slot);
    if (!to || to->is_cancelling) return false;
    if (!delivery.no_ack && delivery.index != to->encoded) return false;
    if (!delivery.no_ack) ++to->encoded;
    return true;
}

// Acknowledgements.

Done Subscriptions::acknowledge(
    const Frame& frame, Outcome outcome, const Checked<Settlements*>& transaction) {
    const ByteView name = context_.minor_version == 2 ? "id" : "message-id";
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
    if (transaction.has_error()) return transaction.error();
    Subscription& from = *subscription_at(slot->second);
    const bool multiple = from.mode == AckMode::cumulative;
    std::vector<TagMap::Entry> deferred;
    if (*transaction) from.unacked.list(id->delivery_tag, multiple, deferred);
    const auto emit = [&](const DeliveryRun& run) {
        if (!*transaction) context_.core.settle(kChannel, run, outcome);
    };
    // An ID of an earlier connection could acknowledge a message that the client has not seen.
    if (id->session != context_.name ||
        !(multiple ? from.unacked.settle_through(id->delivery_tag, emit)
                   : from.unacked.settle_one(id->delivery_tag, emit)))
        return problem_of(
            {amqp::ReplyCode::precondition_failed,
             fmt::format("unknown delivery tag {}", id->delivery_tag)});
    for (const TagMap::Entry& one : deferred) (*transaction)->push_back({one, outcome});
    if (!deferred.empty()) deferred_by_slot_[slot->second] += deferred.size();
    context_.add_receipt(frame);
    return {};
}

bool Subscriptions::has_unacked() const {
    const auto holds_any = [](const auto& one) { return one && !one->unacked.empty(); };
    return !deferred_by_slot_.empty() || std::ranges::any_of(subscriptions_, holds_any);
}

/// A client cannot acknowledge the messages of a subscription that has ended.
void Subscriptions::requeue_unacked(Subscription& subscription) {
    if (subscription.unacked.empty()) return;
    ReturnedBy by = ReturnedBy::recovery;
    subscription.unacked.settle_through(0, [&](const DeliveryRun& run) {
        context_.core.settle(
            kChannel, run, Outcome::requeue, std::exchange(by, ReturnedBy::unused));
    });
}

void Subscriptions::undo(const Settlements& settlements) {
    for (const auto& [delivery, outcome] : settlements) {
        Subscription* const from = subscription_at(delivery.slot);
        if (from && !from->is_cancelling)
            from->unacked.restore(delivery);
        else
            context_.core.settle(kChannel, {delivery.slot, delivery.index, 1}, Outcome::requeue);
    }
}

void Subscriptions::release(const Settlements& settlements) {
    for (const Settlement& one : settlements)
        if (--deferred_by_slot_[one.delivery.slot] == 0) deferred_by_slot_.erase(one.delivery.slot);
}

std::vector<SlotProgress> Subscriptions::progress() const {
    std::vector<SlotProgress> out;
    for (ConsumerSlot slot = 1; slot <= subscriptions_.size(); ++slot) {
        const Subscription* const one = subscription_at(slot);
        if (one && one->mode != AckMode::automatic) out.push_back({kChannel, slot, one->encoded});
    }
    return out;
}

// Temporary queues.

const Bytes* Subscriptions::reply_queue(ByteView temp_queue) const {
    const auto found = reply_queues_.find(temp_queue);
    return found == reply_queues_.end() ? nullptr : &found->second;
}

Done Subscriptions::check_new_reply_queue(ByteView temp_queue) const {
    return check_new_consumer(fmt::format("T_{}", temp_queue));
}

void Subscriptions::add_reply_queue(ByteView temp_queue, const Bytes& queue) {
    reply_queues_.emplace(temp_queue, queue);
    consume({fmt::format("T_{}", temp_queue)}, {.queue = queue});
}

}  // namespace lvt::broker::stomp
