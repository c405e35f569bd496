#include "broker/links/shovel/exclusive_queue.h"

namespace lvt::broker {

void ExclusiveQueue::prepare(
    AmqpEndpoint& source, const LinkUri& uri, const OwnQueues::Ready& ready) {
    source_ = &source;
    uri_ = &uri;
    const auto on_declared = [this, ready](const AmqpEndpoint::Reply& declared) {
        if (declared.has_error()) return failed_(declared.error().text);
        const auto& queue = std::get<amqp::QueueDeclareOk>(*declared);
        name_ = queue.queue;
        const amqp::QueueBind bind{
            .queue = name_,
            .exchange = end_.exchange.value_or(""),
            .routing_key = end_.exchange_key.value_or("")};
        source_->call(kSetupChannel, bind, [this, ready, queue](const AmqpEndpoint::Reply& bound) {
            if (bound.has_error()) return failed_(bound.error().text);
            state_ = State::bound;
            ready(queue);
        });
    };
    source.call(kSetupChannel, amqp::QueueDeclare{.exclusive = true}, on_declared);
}

bool ExclusiveQueue::hand_over() {
    if (state_ == State::bound) {
        state_ = State::waiting;
        successor_.prepare(*source_, *uri_, [this](const amqp::QueueDeclareOk&) { unbind(); });
    } else if (state_ == State::draining) {
        count();
    }
    return state_ == State::empty;
}

void ExclusiveQueue::unbind() {
    const amqp::QueueUnbind method{
        .queue = name_,
        .exchange = end_.exchange.value_or(""),
        .routing_key = end_.exchange_key.value_or("")};
    source_->call(kSetupChannel, method, [this](const AmqpEndpoint::Reply& reply) {
        reply.has_value() ? count() : failed_(reply.error().text);
    });
}

/// On the transfer's channel, the reply follows all earlier deliveries.
void ExclusiveQueue::count() {
    state_ = State::waiting;
    const amqp::QueueDeclare passive{.queue = name_, .passive = true};
    source_->call(kTransferChannel, passive, [this](const AmqpEndpoint::Reply& reply) {
        // After an error, the transfer fails the source.
        if (reply.has_error() || state_ != State::waiting) return;
        const bool is_empty = std::get<amqp::QueueDeclareOk>(*reply).message_count == 0;
        state_ = is_empty ? State::empty : State::draining;
    });
}

}  // namespace lvt::broker
