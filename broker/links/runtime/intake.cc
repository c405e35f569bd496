#include "broker/links/runtime/intake.h"

#include "broker/core/api/direct_login.h"
#include "broker/links/transfer/carried_message.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// A destination that needs longer than this for a message counts as unavailable.
constexpr Milliseconds kHoldTimeMax{1000};
constexpr Milliseconds kVisitInterval{400};
constexpr std::uint16_t kLifetimeChannel = kSetupChannel + 1;
static_assert(kTransferChannel == kLinkChannel);

}  // namespace

void Intake::use_source(
    AmqpEndpoint& source, const LinkUri& uri, const Subscription& subscription) {
    if (!source_)
        lifetime_ = subscription.may_be_auto_delete ? Lifetime::unknown : Lifetime::lasting;
    source_ = &source;
    uri_ = &uri;
    queue_ = subscription.queue;
    // The test kit learns the source from this, and may advance its clock before the first visit.
    if (uri.local)
        source.call(
            kTransferChannel, amqp::QueueDeclare{.queue = queue_, .passive = true}, nullptr);
}

void Intake::forget_source() {
    source_ = nullptr;
    aside_.reset();
    awaits_count_ = false;
    lifetime_ = Lifetime::lasting;
    if (closed_) suspend();
}

void Intake::close() {
    if (std::exchange(closed_, true)) return;
    has_backlog_ = false;
    suspend();
}

void Intake::open() {
    closed_ = false;
    transfer_.consumer().hold_back(false);
}

/// A cancel would delete an auto-delete queue, so the queue must be known to last. Staying costs a
/// classic queue no message, because it has no delivery limit.
void Intake::suspend() {
    if (lifetime_ == Lifetime::lasting) transfer_.consumer().hold_back(true);
    if (lifetime_ != Lifetime::unknown) return;
    lifetime_ = Lifetime::asking;
    // The source may refuse a second connection.
    const auto on_failed = [this](const EndpointError&) {
        aside_.reset();
        ask_type(*source_);
    };
    aside_ = std::make_unique<AmqpEndpoint>(
        context_, *uri_, name_, AmqpEndpoint::Events{[this] { ask_type(*aside_); }, on_failed});
}

AmqpEndpoint::OnReply Intake::while_asking(AmqpEndpoint::OnReply on_reply) {
    return [this, on_reply = std::move(on_reply)](const AmqpEndpoint::Reply& reply) {
        if (lifetime_ == Lifetime::asking) on_reply(reply);
    };
}

/// A queue names its type when it rejects an offset, and a stream rejects a consumer without a
/// prefetch count. This needs only the permission to read.
void Intake::ask_type(AmqpEndpoint& endpoint) {
    amqp::BasicConsume consume;
    consume.queue = queue_;
    consume.arguments.add_string(ShortView::asserted(kOffsetKey), "next");
    const auto on_reply = [this, &endpoint](const AmqpEndpoint::Reply& reply) {
        if (reply.has_value()) {
            // This broker ignores the argument, so its consumer must end again.
            const auto on_closed = [this, &endpoint](const auto&) { ask_lifetime(endpoint, true); };
            return endpoint.call(
                kLifetimeChannel, amqp::ChannelClose{200, {}, 0, 0}, while_asking(on_closed));
        }
        const std::string& text = reply.error().text;
        if (reply.error().code != 406) return on_lifetime(Lifetime::fragile);
        if (text.find("' of queue type rabbit_quorum_queue") != std::string::npos ||
            text.find("prefetch count is not set") != std::string::npos)
            return on_lifetime(Lifetime::lasting);
        ask_lifetime(endpoint, true);
    };
    endpoint.call(kLifetimeChannel, consume, while_asking(on_reply));
}

/// AMQP reveals a queue's properties only in the error for a declaration that differs. Brokers
/// compare `durable` first, then `auto_delete`, and then the arguments.
void Intake::ask_lifetime(AmqpEndpoint& endpoint, bool durable) {
    const auto on_reply = [this, &endpoint, durable](const AmqpEndpoint::Reply& reply) {
        if (reply.has_value()) return on_lifetime(Lifetime::lasting);
        const auto differs_in = [&](const Bytes& name) {
            return reply.error().text.find("inequivalent arg '" + name) != std::string::npos;
        };
        if (durable && differs_in("durable'")) return ask_lifetime(endpoint, false);
        on_lifetime(differs_in("x-") ? Lifetime::lasting : Lifetime::fragile);
    };
    const amqp::QueueDeclare declare{.queue = queue_, .durable = durable};
    endpoint.call(kLifetimeChannel, declare, while_asking(on_reply));
}

void Intake::on_lifetime(Lifetime lifetime) {
    aside_.reset();
    lifetime_ = lifetime;
    if (closed_) suspend();
}

void Intake::check(std::uint64_t moved) {
    const Milliseconds now = context_.clock.now().monotonic;
    const std::uint64_t received = moved + transfer_.held().size();
    if (moved >= std::min(held_until_, received)) {
        held_until_ = received;
        held_since_ = now;
    }
    // Deliveries that wait in the socket for memory can time out like those that are held.
    const Milliseconds since =
        std::min(held_since_, transfer_.memory().waits_since().value_or(now));
    if (now - since >= kHoldTimeMax) close();
    if ((!closed_ && !transfer_.consumer().is_suspended()) || !source_ || now < visit_at_) return;
    visit_at_ = now + kVisitInterval;
    visit_queue();
}

/// A passive declaration counts the ready messages, keeps a queue with x-expires from expiring,
/// and fails the source if the queue has been deleted.
void Intake::visit_queue() {
    const amqp::QueueDeclare passive{.queue = queue_, .passive = true};
    if (std::exchange(awaits_count_, true)) {
        // The last reply is still behind deliveries that the transfer has no room for.
        has_backlog_ = true;
        return source_->send(kTransferChannel, passive);
    }
    source_->call(kTransferChannel, passive, [this](const AmqpEndpoint::Reply& reply) {
        awaits_count_ = false;
        if (reply.has_error()) return;
        has_backlog_ = std::get<amqp::QueueDeclareOk>(*reply).message_count > 0;
    });
}

}  // namespace lvt::broker
