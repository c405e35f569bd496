// Session: SEND and transactions.
#include "broker/core/message/expiration.h"
#include "broker/core/message/publish_check.h"
#include "broker/stomp/message_headers.h"
#include "broker/stomp/queue_headers.h"
#include "broker/stomp/session.h"

#include <fmt/format.h>

namespace lvt::broker::stomp {
namespace {

/// A connection remembers the declarations of this many queues, and then starts again.
constexpr std::size_t kDeclaredQueuesMax = 1024;
/// This estimates the memory of a transaction, or of one of its entries, without the strings.
constexpr std::uint64_t kEntryBytes = 256;

Problem missing_transaction(const Frame& frame) {
    return {
        "Missing transaction",
        fmt::format("\"{}\" must include a 'transaction' header\n", frame.command)};
}

Problem bad_transaction(ByteView name) {
    return {"Bad transaction", fmt::format("Invalid transaction identifier: \"{}\"\n", name)};
}

/// Returns the `reply-to` header if it names a temporary queue, and otherwise an empty string.
ByteView temp_queue_of(const Frame& frame) {
    const ByteView reply_to = frame.find("reply-to").value_or("");
    return reply_to.starts_with(kTempQueuePrefix) ? reply_to : "";
}

}  // namespace

Session::Done Session::send(const Frame& frame) {
    if (frame.find("message-id"))
        return Problem{"Invalid header", "'message-id' is not allowed on 'SEND'.\n"};
    const Checked<Destination> destination = destination_of(frame, config_.topic_exchange);
    if (destination.has_error()) return destination.error();
    const Checked<Transaction*> transaction = transaction_of(frame);
    if (transaction.has_error()) return transaction.error();
    const ByteView temp_queue = temp_queue_of(frame);
    if (!temp_queue.empty() && !extras().reply_queues.contains(temp_queue))
        return open_reply_queue(temp_queue);
    Checked<MessagePtr> message = build_message(frame, *destination);
    if (message.has_error()) return message.error();

    const bool declares = destination->kind == Destination::Kind::queue;
    const bool is_new = declares && !declared_.contains(destination->key);
    const auto declare = declares ? remember_queue(frame, destination->key) : nullptr;
    if (declare.has_error()) return declare.error();
    const std::optional<ByteView> receipt = frame.find("receipt");
    if (Transaction* const open = *transaction) {
        charge(*open, (*message)->charge() + receipt.value_or("").size() + 2 * kEntryBytes);
        open->messages.push_back(std::move(*message));
        if (declares) open->queues.try_emplace(destination->key, **declare);
        if (receipt) open->receipts.emplace_back(*receipt);
        return {};
    }
    if (is_new) request(**declare);
    // A mandatory publish comes back if its queue has been deleted since the declaration.
    const std::uint64_t number = receipt ? receipts_.number_publish() : 0;
    submit(Publish{parts_.id, kChannel, declares, number, std::move(*message), nullptr});
    add_receipt(frame);
    return {};
}

Checked<MessagePtr> Session::build_message(const Frame& frame, const Destination& destination) {
    const ByteView temp_queue = temp_queue_of(frame);
    Checked<Bytes> properties = properties_of(
        frame, temp_queue.empty() ? ByteView() : extras().reply_queues.find(temp_queue)->second);
    if (properties.has_error()) return properties.error();
    if (parts_.options.compatibility.normalizes_headers)
        if (auto normalized = with_normalized_headers(*properties)) *properties = *normalized;
    amqp::PropertiesScan scan;
    const bool is_valid = amqp::scan_properties(*properties, scan);
    ASSERT(is_valid);
    if (const auto fits = check_publish_properties(scan, user_, is_impersonator_); !fits)
        return problem_of(fits.error());
    MessageParts parts{
        ShortView::asserted(destination.exchange),
        ShortView::asserted(destination.key),
        *properties,
        frame.body.size(),
        scan.priority,
        scan.persistent()};
    if (scan.has(amqp::property::kExpiration))
        parts.expiration_ms = std::get<std::uint64_t>(parse_expiration(scan.expiration));
    return MessageBuilder::build(parts_.pool, parts, frame.body);
}

Checked<const amqp::QueueDeclare*> Session::remember_queue(const Frame& frame, const Bytes& name) {
    if (const auto known = declared_.find(name); known != declared_.end()) return &known->second;
    auto declare = declaration_of(frame, Destination::Kind::queue, name);
    if (declare.has_error()) return declare.error();
    if (declared_.size() == kDeclaredQueuesMax) declared_.clear();
    return &(declared_[name] = std::move(*declare));
}

void Session::apply(const ReturnMessage& returned) {
    const Bytes name(returned.message->routing_key());
    // A frame without headers cannot fail, and gives the defaults if the queue is forgotten.
    request(**remember_queue({}, name));
    const std::uint64_t number = receipts_.number_repeated_publish();
    submit(Publish{parts_.id, kChannel, false, number, returned.message, nullptr});
}

void Session::apply(const Confirm& confirm) {
    if (!confirm.nack) return receipts_.on_confirm(confirm.first, confirm.last);
    send_error(
        {"Message rejected", "A queue is full or unavailable, or an alarm is on.\n", true},
        {"receipt-id", receipts_.of_publish(confirm.first)});
    end();
}

// Temporary queues.

Session::Done Session::open_reply_queue(ByteView temp_queue) {
    if (Done fits = check_new_consumer(fmt::format("T_{}", temp_queue)); !fits) return fits;
    amqp::QueueDeclare declare;
    declare.exclusive = declare.auto_delete = true;
    request(std::move(declare));
    extras().naming_request = receipts_.requests();
    decoder_.keep_body();
    state_ = State::naming_reply_queue;
    return {};
}

void Session::on_reply_queue(const Bytes& queue) {
    const ByteView temp_queue = temp_queue_of(decoder_.frame());
    extras().reply_queues.emplace(temp_queue, queue);
    amqp::BasicConsume method;
    method.queue = queue;
    consume({fmt::format("T_{}", temp_queue)}, std::move(method));
    state_ = State::running;
    on_frame(decoder_.frame());
    resume();
}

// Transactions.

Session::Extras& Session::extras() {
    if (!extras_) extras_ = std::make_unique<Extras>();
    return *extras_;
}

Checked<Session::Transaction*> Session::transaction_of(const Frame& frame) {
    const std::optional<ByteView> name = frame.find("transaction");
    if (!name) return nullptr;
    const auto found = extras().transactions.find(*name);
    if (found == extras().transactions.end()) return bad_transaction(*name);
    return &found->second;
}

void Session::charge(Transaction& transaction, std::uint64_t bytes) {
    transaction.bytes += bytes;
    extras().transaction_bytes += bytes;
}

Session::Done Session::begin(const Frame& frame) {
    const std::optional<ByteView> name = frame.find("transaction");
    if (!name) return missing_transaction(frame);
    const auto [transaction, is_new] = extras().transactions.try_emplace(Bytes(*name));
    if (!is_new) return bad_transaction(*name);
    charge(transaction->second, kEntryBytes + name->size());
    add_receipt(frame);
    return {};
}

Session::Done Session::end_transaction(const Frame& frame, bool commits) {
    const std::optional<ByteView> name = frame.find("transaction");
    if (!name) return missing_transaction(frame);
    Extras& all = extras();
    auto node = all.transactions.extract(Bytes(*name));
    if (node.empty()) return bad_transaction(*name);
    all.transaction_bytes -= node.mapped().bytes;
    for (const Settlement& one : node.mapped().settlements)
        if (--all.deferred_by_slot[one.delivery.slot] == 0)
            all.deferred_by_slot.erase(one.delivery.slot);
    if (!commits) {
        undo(node.mapped().settlements);
        add_receipt(frame);
        return {};
    }
    Transaction& transaction = all.committing = std::move(node.mapped());
    if (const auto receipt = frame.find("receipt")) transaction.receipts.emplace_back(*receipt);
    if (transaction.messages.empty()) {
        finish_commit();
        return {};
    }
    // The commit has its own channel, and would overtake earlier frames without this round trip.
    request(amqp::BasicQos{0, prefetch_, false});
    state_ = State::committing;
    return {};
}

/// Requires that the core has answered all earlier requests.
void Session::publish_transaction() {
    Extras& all = extras();
    Transaction& transaction = all.committing;
    if (!std::exchange(all.has_commit_channel, true)) {
        submit(OpenChannel{parts_.id, kCommitChannel});
        request(amqp::TxSelect{}, kCommitChannel);
    }
    for (const auto& [queue, declare] : transaction.queues) request(declare, kCommitChannel);
    for (MessagePtr& message : std::exchange(transaction.messages, {}))
        submit(Publish{parts_.id, kCommitChannel, false, 0, std::move(message), nullptr});
    for (const auto& [delivery, outcome] : transaction.settlements) {
        if (outcome == Outcome::requeue) continue;
        submit(AnnounceSettle{parts_.id, kCommitChannel, kChannel, delivery.slot, delivery.index});
    }
    request(amqp::TxCommit{}, kCommitChannel);
}

/// The acks follow the stored publishes, so a failure can repeat work but loses none.
void Session::finish_commit() {
    const Transaction done = std::exchange(extras().committing, {});
    for (const auto& [delivery, outcome] : done.settlements)
        settle({delivery.slot, delivery.index, 1}, outcome);
    for (const Bytes& receipt : done.receipts) receipts_.add(receipt);
    if (std::exchange(state_, State::running) == State::committing) resume();
}

}  // namespace lvt::broker::stomp
