#include "broker/client/source.h"

#include "broker/client/publisher.h"

namespace lvt::api {

void Source::settle(const Received& delivery, Verdict verdict, Milliseconds delay) {
    // RabbitMQ's streams take only acks, and the other verdicts mean the same there.
    channel->settle(delivery.tag, delivery.offset ? Verdict::ack : verdict, delay);
    if (is_transactional) {
        const bool frees_id = verdict == Verdict::ack || verdict == Verdict::discard;
        const auto token = frees_id && delivery.message
                               ? channel->pending_acks.add(delivery.message->properties())
                               : nullptr;
        commit(delivery.source, [token](const Result<void>&, bool) {});
    }
    if (channel->is_open()) on_settled(delivery);
}

Milliseconds Source::broker_delay(
    const Received& delivery, std::optional<Milliseconds> delay) const {
    // A stream cannot take a message back.
    return !delivery.offset && channel->holds_delays() ? delay.value_or(backoff) : Milliseconds(0);
}

void Source::on_settled(const Received&) {
    if (--unsettled == 0 && is_retired_) retire();
}

void Source::retire() {
    is_retired_ = true;
    if (unsettled > 0) return;
    // A close would overtake the pending commits, so it waits behind them.
    if (is_transactional)
        channel->call(amqp::TxCommit{}, [channel = channel](const auto&) { channel->close(); });
    else
        channel->close();
}

void Source::commit(const std::shared_ptr<Source>& source, Committed done) {
    Channel& channel = *source->channel;
    if (!channel.is_open())
        return done(Error{"the channel is lost", ErrorCode::disconnected}, false);
    channel.events.on_return = [source](const broker::MessageContent& message) {
        if (!source->returned_) source->returned_ = unroutable(message);
    };
    channel.call(amqp::TxCommit{}, [source, done = std::move(done)](const auto& reply) {
        const std::optional<Error> returned = std::exchange(source->returned_, std::nullopt);
        if (!reply) return done(reply.error(), false);
        // A broker in this process reports a publish's error like this, and keeps the channel open.
        if (const auto* const refusal = std::get_if<amqp::ChannelClose>(&reply.value()))
            return done(error_of_reply(refusal->reply_code, refusal->reply_text), true);
        if (!std::holds_alternative<amqp::TxRollbackOk>(reply.value()))
            return done(returned ? Result<void>(*returned) : Result<void>(), false);
        // The code `unroutable` would say that everything else is committed.
        const std::string cause = returned ? returned->message : "a queue is full or unavailable";
        done(Error{cause + ", so the commit has acknowledged nothing", ErrorCode::nacked}, true);
    });
}

}  // namespace lvt::api
