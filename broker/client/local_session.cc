#include "broker/client/local_session.h"

#include "broker/core/message/message_copy.h"
#include "protocol/base/log_text.h"

#include <fmt/format.h>

namespace lvt::api {

namespace {

using broker::ChannelId;

constexpr broker::ConsumerSlot kConsumerSlot = 1;

Error error_of_core(const amqp::AmqpError& error) {
    return error_of_reply(static_cast<std::uint16_t>(error.code), error.reply_text());
}

}  // namespace

LocalSession::LocalSession(
    const broker::SessionParts& parts, const broker::LaneContext& lane, LocalAccount account,
    std::shared_ptr<LocalLink> link)
    : core_(parts.id, parts.commands),
      options_(parts.options),
      pool_(parts.pool),
      log_(parts.log),
      lane_(lane),
      account_(std::move(account)),
      link_(std::move(link)) {
    link_->session = this;
    broker::LoginRequest login;
    login.user = account_.user;
    login.password = account_.password.value_or("");
    login.by_certificate = !account_.password;
    login.mechanism = account_.password ? "PLAIN" : "EXTERNAL";
    login.protocol = broker::kAmqpProtocol;
    login.traits = {.family = "amqp", .commits_wholly = true, .orders_own_acks = true};
    // The number takes the place of a port, and makes the connection's name unique.
    login.peer = fmt::format("in-process:{}", core_.id().epoch);
    login.local = "in-process:0";
    login.loopback = true;
    core_.log_in(std::move(login));
    if (!link_->events) close();
}

std::uint16_t LocalSession::channel_max() const {
    return options_.channel_max == 0 ? UINT16_MAX : options_.channel_max;
}

bool LocalSession::can_publish() {
    if (core_.is_throttled() || is_resting_) return false;
    // After as much as one read from a socket brings, the core gets its chance to throttle.
    if (burst_bytes_ <= std::min(broker::LaneContext::kReadBytes, lane_.core.read_bytes_max()))
        return true;
    is_resting_ = true;
    lane_.loop.post([link = link_] {
        LocalSession* const self = link->session;
        if (!self) return;
        self->is_resting_ = false;
        self->burst_bytes_ = 0;
        if (link->events) link->events->on_writable();
        self->lane_.end_of_turn(self->lane_.clock.now());
    });
    return false;
}

Result<void> LocalSession::check(const Outgoing& message) const {
    if (message.body.size() > options_.max_message_size) {
        return invalid(
            fmt::format(
                "message size {} is larger than configured max size {}",
                message.body.size(),
                options_.max_message_size));
    }
    // Consumers on the network get the properties in one frame.
    if (options_.frame_max != 0 && message.properties.size() + 20 > options_.frame_max)
        return invalid(
            fmt::format("the properties do not fit a frame of {} bytes", options_.frame_max));
    amqp::PropertiesScan scan;
    if (!amqp::scan_properties(message.properties, scan)) return invalid("malformed properties");
    const auto checked =
        broker::check_publish_properties(scan, core_.sender(options_.compatibility));
    if (checked.has_error()) return error_of_core(checked.error());
    return {};
}

LocalSession::ChannelState* LocalSession::opened(std::uint16_t number) {
    const ChannelId id(number);
    if (!core_.is_active() || core_.unanswered_closes(id) > 0) return nullptr;
    if (!core_.is_open(id)) core_.open_channel(id, true);
    return &channels_[number];
}

LocalSession::ChannelState* LocalSession::listening(ChannelId id) {
    return core_.is_active() && core_.is_open(id) ? &channels_[id.value()] : nullptr;
}

void LocalSession::call(std::uint16_t number, amqp::Method method) {
    ChannelState* const channel = opened(number);
    if (!channel) return;
    const ChannelId id(number);
    if (auto* const consume = std::get_if<amqp::BasicConsume>(&method)) {
        channel->slot = kConsumerSlot;
        channel->is_consuming = true;
        core_.consume(id, kConsumerSlot, std::move(*consume));
    } else if (const auto* const ending = std::get_if<amqp::BasicCancel>(&method)) {
        cancel(id, *channel, ending->consumer_tag);
    } else {
        channel->is_confirming |= std::holds_alternative<amqp::ConfirmSelect>(method);
        core_.perform(id, std::move(method));
    }
}

void LocalSession::await_attempt(std::uint16_t number) {
    if (opened(number)) core_.submit(broker::AwaitAttempt{core_.id(), ChannelId(number)});
}

void LocalSession::cancel(ChannelId id, ChannelState& channel, const Bytes& tag) {
    const broker::ConsumerSlot slot = std::exchange(channel.is_consuming, false) ? channel.slot : 0;
    const bool keeps = !channel.is_withdrawn;
    core_.submit(broker::Cancel{core_.id(), id, slot, channel.delivered, tag, false, keeps});
}

void LocalSession::publish(std::uint16_t number, const Outgoing& message) {
    ChannelState* const channel = opened(number);
    if (!channel) return;
    amqp::PropertiesScan scan;
    amqp::scan_properties(message.properties, scan);
    const broker::MessageHead head{
        ShortView::asserted(message.exchange),
        ShortView::asserted(message.routing_key),
        message.properties,
        scan};
    // The caller has used check().
    broker::MessagePtr built =
        broker::build_checked(pool_, core_.sender(options_.compatibility), head, message.body)
            .value();
    burst_bytes_ += built->charge();
    if (lane_.on_read) lane_.on_read(built->charge());
    const std::uint64_t seqno = channel->is_confirming ? ++channel->published : 0;
    core_.publish(ChannelId(number), seqno, std::move(built), message.mandatory);
}

void LocalSession::settle(
    std::uint16_t number, std::uint64_t tag, Verdict verdict, Milliseconds delay) {
    const ChannelId id(number);
    const ChannelState* const channel = listening(id);
    if (!channel) return;
    const broker::DeliveryRun run{channel->slot, tag - 1, 1};
    if (verdict == Verdict::postpone)
        return core_.postpone(id, run, static_cast<std::uint64_t>(delay.count()));
    using broker::Outcome;
    const Outcome otherwise = verdict == Verdict::discard ? Outcome::discard : Outcome::requeue;
    const Outcome outcome = verdict == Verdict::ack ? Outcome::ack : otherwise;
    core_.settle(
        id,
        run,
        outcome,
        verdict == Verdict::retry ? broker::ReturnedBy::rejection : broker::ReturnedBy::client);
}

bool LocalSession::withdraw(std::uint16_t number, std::optional<std::uint64_t> first_tag) {
    ChannelState* const channel = listening(ChannelId(number));
    if (!channel) return false;
    if (first_tag) channel->delivered = *first_tag - 1;
    return channel->is_withdrawn = true;
}

void LocalSession::close_channel(std::uint16_t number) {
    ChannelState* const channel = opened(number);
    const ChannelId id(number);
    if (channel) core_.close_channel(id, {{id, channel->slot, channel->delivered}});
}

void LocalSession::close() {
    std::vector<broker::SlotProgress> progress;
    progress.reserve(channels_.size());
    for (const auto& [number, channel] : channels_)
        progress.push_back({ChannelId(number), channel.slot, channel.delivered});
    core_.close(std::move(progress));
}

void LocalSession::fail(Error error) {
    // The client comes first, so that it can withdraw what its handlers have not got.
    if (auto* const events = std::exchange(link_->events, nullptr))
        events->on_end(std::move(error));
    close();
}

void LocalSession::on_socket_closed(Time) {
    fail({"the broker has dropped the connection", ErrorCode::disconnected});
}

void LocalSession::close_with(ChannelId id, const amqp::AmqpError& error) {
    ChannelState* const channel = listening(id);
    if (!core_.is_active() || (id != ChannelId(0) && !channel)) return;
    if (options_.on_error) options_.on_error(core_.id(), id.value(), error);
    if (!channel) return fail(error_of_core(error));
    channel->failure = error_of_core(error);
    close_channel(id.value());
}

void LocalSession::cancel_consumer(ChannelId id, const Bytes& tag) {
    ChannelState* const channel = listening(id);
    if (!channel || !channel->is_consuming) return;
    ++channel->injected_cancels;
    cancel(id, *channel, tag);
}

bool LocalSession::skip_delivery(const broker::Deliver& delivery) {
    ChannelState* const channel = listening(delivery.channel);
    if (!channel || channel->is_withdrawn || delivery.index != channel->delivered) return false;
    ++channel->delivered;
    core_.observe(delivery);
    return true;
}

std::size_t LocalSession::on_effects(std::span<broker::LaneEffect> effects, Time) {
    core_.observe(effects.front());
    std::visit([this](auto& one) { apply(one); }, effects.front());
    return 1;
}

void LocalSession::apply(broker::Deliver& delivery) {
    ChannelState* const channel = listening(delivery.channel);
    if (!channel || channel->is_withdrawn) return;
    channel->delivered = delivery.index + 1;
    const bool is_counted = delivery.redelivered && broker::has_attempts_header(*delivery.message);
    link_->events->on_delivery(
        delivery.channel.value(),
        {channel->delivered, delivery.redelivered, std::move(delivery.message), is_counted});
}

void LocalSession::apply(broker::GotMessage& got) {
    ChannelState* const channel = listening(got.channel);
    if (!channel) return;
    channel->delivered = got.index + 1;
    const std::uint16_t number = got.channel.value();
    link_->events->on_delivery(number, {got.index + 1, got.redelivered, std::move(got.message)});
    if (link_->events) link_->events->on_reply(number, amqp::BasicGetOk{});
}

void LocalSession::apply(const broker::Confirm& confirm) {
    if (!listening(confirm.channel)) return;
    link_->events->on_confirm(confirm.channel.value(), confirm.first, confirm.last, !confirm.nack);
}

void LocalSession::apply(const broker::Reply& reply) {
    ChannelState* const channel = listening(reply.channel);
    if (!channel || std::holds_alternative<amqp::ChannelOpenOk>(*reply.method)) return;
    if (channel->injected_cancels == 0 ||
        !std::holds_alternative<amqp::BasicCancelOk>(*reply.method))
        return link_->events->on_reply(reply.channel.value(), *reply.method);
    --channel->injected_cancels;
    link_->events->on_cancel(reply.channel.value());
}

void LocalSession::apply(const broker::ReturnMessage& returned) {
    if (!listening(returned.channel)) return;
    const broker::Message& message = *returned.message;
    link_->events->on_return(
        returned.channel.value(),
        {Bytes(message.exchange()),
         Bytes(message.routing_key()),
         Bytes(message.properties()),
         Bytes(message.body())});
}

void LocalSession::apply(const broker::ChannelFailed& failed) {
    if (!core_.is_active() || core_.unanswered_closes(failed.channel) > 0) return;
    if (channels_.erase(failed.channel.value()) == 0) return;
    link_->events->on_closed(failed.channel.value(), error_of_core(*failed.error));
}

void LocalSession::apply(const broker::ChannelClosed& closed) {
    const auto channel = channels_.extract(closed.channel.value());
    if (channel && core_.is_active())
        link_->events->on_closed(channel.key(), channel.mapped().failure);
}

void LocalSession::apply(const broker::ConsumerCancelled& cancelled) {
    ChannelState* const channel = listening(cancelled.channel);
    if (channel && std::exchange(channel->is_consuming, false))
        link_->events->on_cancel(cancelled.channel.value());
}

void LocalSession::apply(const broker::LoginDecided& decided) {
    if (!core_.is_active()) return;
    if (!decided.accepted) {
        const std::string text =
            fmt::format("login of user '{}' refused: {}", log_text(account_.user), *decided.reason);
        log_.log(LogLevel::warning, "connection in-process:{}: {}", core_.id().epoch, text);
        return fail(
            {text, decided.is_unavailable ? ErrorCode::disconnected : ErrorCode::access_refused});
    }
    amqp::Table properties;
    properties.add_string("product", "leveret");
    if (!account_.name.empty()) properties.add_string("connection_name", account_.name);
    core_.open_vhost({account_.vhost, std::move(properties), channel_max(), 0, 0});
}

void LocalSession::apply(const broker::VhostOpened&) {
    if (core_.is_active()) link_->events->on_open();
}

void LocalSession::apply(const broker::SessionFailed& failed) {
    if (core_.is_active()) fail(error_of_core(*failed.error));
}

void LocalSession::apply(const broker::SessionClosed& closed) {
    if (closed.denial) return fail({closed.denial, ErrorCode::disconnected});
    if (auto* const events = std::exchange(link_->events, nullptr)) events->on_end(std::nullopt);
}

void LocalSession::apply(const broker::Throttle& throttle) {
    if (!throttle.on && core_.is_active()) link_->events->on_writable();
}

}  // namespace lvt::api
