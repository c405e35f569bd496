#include "broker/client/requester.h"

#include "broker/client/requests.h"
#include "protocol/amqp/properties.h"

namespace lvt::api {

Requester::Requester(Engine& engine, Publish publish)
    : engine_(engine), publish_(std::move(publish)), queue_(generated_name("gen")) {}

Abort Requester::request(
    const Bytes& id, Outgoing message, Milliseconds timeout, Finished<broker::MessagePtr> done) {
    if (ending_) {
        done(*ending_);
        return nullptr;
    }
    const Milliseconds deadline = engine_.now() + timeout;
    pending_.emplace(id, Pending{deadline, std::move(done)});
    deadlines_.emplace(deadline, id);
    engine_.wake_at(deadline);
    if (is_subscribed_) {
        send(id, std::move(message));
    } else {
        unsent_.emplace_back(id, std::move(message));
        if (unsent_.size() == 1) subscribe();
    }
    return [weak = std::weak_ptr(share(this)), id](const Error& error) {
        if (const auto self = weak.lock()) self->finish(id, error);
    };
}

void Requester::subscribe() {
    const amqp::QueueDeclare declare{.queue = queue_, .exclusive = true};
    start_call(engine_, declare, [self = share(this)](const Result<amqp::Method>& declared) {
        if (!declared) return self->on_subscribed(declared.error());
        self->engine_.add(
            std::make_shared<Subscription>(
                self->engine_,
                amqp::BasicConsume{.queue = self->queue_, .consumer_tag = generated_name("ctag")},
                leveret::ConsumeOptions{},
                self,
                [self](const Result<void>& started) { self->on_subscribed(started); }));
    });
}

void Requester::on_subscribed(const Result<void>& result) {
    is_subscribed_ = result.has_value();
    for (auto& [id, message] : std::exchange(unsent_, {}))
        result ? send(id, std::move(message)) : finish(id, result.error());
}

void Requester::send(const Bytes& id, Outgoing message) {
    if (!pending_.contains(id)) return;
    Abort withdraw = publish_(std::move(message), [this, id](const Result<void>& sent) {
        const auto found = pending_.find(id);
        if (found != pending_.end()) found->second.withdraw = nullptr;
        if (!sent) finish(id, sent.error());
    });
    if (const auto found = pending_.find(id); found != pending_.end())
        found->second.withdraw = std::move(withdraw);
}

void Requester::push(Deliveries answers) {
    for (const auto& answer : answers) {
        answer->source->settle(*answer, Verdict::ack);
        const auto id = amqp::Properties(answer->message->properties()).correlation_id();
        finish(Bytes(id.value_or("")), answer->message);
    }
    engine_.flush();
}

void Requester::finish(const Bytes& id, Result<broker::MessagePtr> result) {
    const auto entry = pending_.extract(id);
    if (!entry) return;
    const Pending& pending = entry.mapped();
    deadlines_.erase({pending.deadline, entry.key()});
    if (!result && pending.withdraw) pending.withdraw(cancelled_error());
    pending.done(std::move(result));
}

void Requester::advance() {
    while (!deadlines_.empty() && deadlines_.begin()->first <= engine_.now())
        finish(
            Bytes(deadlines_.begin()->second),
            Error{"timeout: the request has no answer", ErrorCode::timeout});
    if (!deadlines_.empty()) engine_.wake_at(deadlines_.begin()->first);
}

void Requester::fail(const Error& error) {
    ending_ = error;
    while (!pending_.empty()) finish(Bytes(pending_.begin()->first), error);
}

}  // namespace lvt::api
