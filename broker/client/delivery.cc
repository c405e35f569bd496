// Implements the public classes that refer to received messages: Delivery, Consumer and Transaction.
#include "broker/client/consumer_state.h"
#include "protocol/amqp/properties.h"

#include <algorithm>

namespace leveret {

namespace {

using lvt::api::Received;
using lvt::api::Verdict;

bool settle(
    lvt::api::ClientState* client, Received& received, Verdict verdict,
    std::optional<lvt::Milliseconds> delay = {}) {
    return client && received.source && client->settle(received, verdict, delay);
}

Result<lvt::api::Outgoing> answer_to(const Received& request, Message answer) {
    const lvt::amqp::Properties asked(request.message->properties());
    answer.exchange.clear();
    answer.routing_key = asked.reply_to().value_or("");
    answer.properties.correlation_id = asked.correlation_id().value_or("");
    answer.mandatory = false;
    if (answer.routing_key.empty())
        return lvt::api::invalid("the message is no request, since it has no reply_to");
    return lvt::api::encode(std::move(answer));
}

/// Takes over the deliveries, unless it fails.
Result<lvt::api::Commit> commit_of(
    const lvt::api::ClientState& client, std::vector<Message> messages,
    const std::vector<Delivery>& deliveries) {
    using lvt::api::Access;
    using lvt::api::invalid;
    lvt::api::Commit commit;
    for (Message& message : messages) {
        Result<lvt::api::Outgoing> encoded = lvt::api::encode(std::move(message));
        if (!encoded) return encoded.error();
        commit.messages.push_back(std::move(*encoded));
    }
    for (const Delivery& delivery : deliveries) {
        const Received* const one = Access::unsettled(delivery, client);
        if (!one) return invalid("a delivery is settled already, or belongs to another client");
        if (!one->source->is_transactional)
            return invalid("a delivery's consumer lacks ConsumeOptions::transactional");
        commit.deliveries.push_back(std::make_shared<Received>(*one));
        if (one->source != commit.deliveries.front()->source)
            return invalid("the deliveries come from two consumers, or from before a reconnect");
    }
    for (const Delivery& delivery : deliveries) Access::unsettled(delivery, client)->source.reset();
    return commit;
}

}  // namespace

Delivery::Delivery(
    std::shared_ptr<Received> received, std::shared_ptr<lvt::api::ClientState> client)
    : received_(std::move(received)), client_(std::move(client)) {}

// NOLINTBEGIN(performance-move-constructor-init): the other object stays readable.
Delivery::Delivery(Delivery&& other) noexcept
    : received_(other.received_), client_(std::move(other.client_)) {}
// NOLINTEND(performance-move-constructor-init)

Delivery& Delivery::operator=(Delivery&& other) noexcept {
    Delivery previous(std::move(other));
    received_.swap(previous.received_);
    client_.swap(previous.client_);
    return *this;
}

Delivery::~Delivery() { settle(client_.get(), *received_, Verdict::retry); }

std::string_view Delivery::body() const { return received_->message->body(); }
std::string_view Delivery::exchange() const { return received_->message->exchange(); }
std::string_view Delivery::routing_key() const { return received_->message->routing_key(); }
bool Delivery::redelivered() const { return received_->redelivered; }
std::optional<std::uint64_t> Delivery::offset() const { return received_->offset; }

std::uint32_t Delivery::attempts() const {
    if (received_->offset) return received_->repeats + 1;
    // A new message may have the header of the one from which it was copied.
    if (!received_->redelivered) return 1;
    const auto headers = lvt::amqp::Properties(received_->message->properties()).headers();
    const auto field = lvt::amqp::TableView(headers.value_or("")).find("x-delivery-count");
    const std::int64_t failed = field ? field->integer().value_or(1) : 1;
    return static_cast<std::uint32_t>(std::clamp<std::int64_t>(failed, 0, INT32_MAX)) + 1;
}

Properties Delivery::properties() const {
    return lvt::api::decode_properties(received_->message->properties());
}

bool Delivery::ack() { return settle(client_.get(), *received_, Verdict::ack); }
bool Delivery::reject() { return settle(client_.get(), *received_, Verdict::discard); }
bool Delivery::requeue() { return settle(client_.get(), *received_, Verdict::requeue); }

bool Delivery::requeue(std::chrono::milliseconds delay) {
    return settle(client_.get(), *received_, Verdict::retry, lvt::api::bounded(delay));
}

Result<void> Delivery::reply(Message answer) {
    return publish_call(client_, answer_to(*received_, std::move(answer)), WhenFull::wait)
        .wait()
        .transform([this] { ack(); });
}

Call<void> Delivery::async_reply(Message answer) {
    auto sent = publish_call(client_, answer_to(*received_, std::move(answer)), WhenFull::exceed);
    return sent.transform([request = std::move(*this)]() mutable { request.ack(); });
}

Consumer::Consumer(std::shared_ptr<lvt::api::ConsumerState> state) : state_(std::move(state)) {}
Consumer::Consumer(Consumer&&) noexcept = default;

Consumer& Consumer::operator=(Consumer&& other) noexcept {
    const Consumer previous(std::exchange(state_, std::move(other.state_)));
    return *this;
}

Consumer::~Consumer() { cancel(); }

void Consumer::cancel() {
    // Destroying the handler may destroy this object.
    if (const auto state = state_) state->cancel();
}

Call<void> Consumer::async_cancel() {
    return lvt::api::make_call<void>(
        state_->client(), [state = state_](lvt::api::Operation& operation, lvt::api::Done done) {
            state->cancel(operation.interruptible(std::move(done)));
        });
}

Call<Delivery> Consumer::async_receive() {
    return lvt::api::make_call<Delivery>(
        state_->client(), [state = state_](lvt::api::Operation& operation, auto done) {
            state->receive(operation, std::move(done));
        });
}

Transaction::Transaction(std::shared_ptr<lvt::api::ClientState> client)
    : client_(std::move(client)) {}
Transaction::Transaction(Transaction&&) noexcept = default;
Transaction& Transaction::operator=(Transaction&&) noexcept = default;
Transaction::~Transaction() = default;

void Transaction::publish(Message message) { messages_.push_back(std::move(message)); }
void Transaction::ack(Delivery delivery) { deliveries_.push_back(std::move(delivery)); }

void Transaction::rollback() {
    messages_.clear();
    deliveries_.clear();
}

Result<void> Transaction::commit() { return async_commit().wait(); }

Call<void> Transaction::async_commit() {
    using lvt::api::Done;
    auto begin = [messages = std::exchange(messages_, {}),
                  deliveries = std::exchange(deliveries_, {})](
                     lvt::api::Operation& operation, const Done& done) mutable {
        if (messages.empty() && deliveries.empty()) return done({});
        lvt::api::ClientState& client = operation.client();
        Result<lvt::api::Commit> commit = commit_of(client, std::move(messages), deliveries);
        deliveries.clear();
        if (!commit) return done(commit.error());
        operation.run(
            done,
            [&client, commit = std::move(*commit), thread = std::this_thread::get_id()](
                lvt::api::Engine&, const Done& finished) mutable {
                return client.commit(std::move(commit), thread, finished);
            });
    };
    return lvt::api::make_call<void>(client_, std::move(begin));
}

}  // namespace leveret
