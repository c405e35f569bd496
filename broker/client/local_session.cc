#include "broker/client/local_session.h"

#include "broker/core/message/expiration.h"
#include "broker/core/message/publish_check.h"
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
    : id_(parts.id),
      options_(parts.options),
      pool_(parts.pool),
      commands_(parts.commands),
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
    login.traits.family = "amqp";
    // The number takes the place of a port, and makes the connection's name unique.
    login.peer = fmt::format("in-process:{}", id_.epoch);
    login.local = "in-process:0";
    login.loopback = true;
    commands_.emplace_back(broker::Login{id_, std::move(login)});
    if (!link_->events) close();
}

std::uint16_t LocalSession::channel_max() const {
    return options_.channel_max == 0 ? UINT16_MAX : options_.channel_max;
}

bool LocalSession::can_publish() {
    if (is_throttled_ || is_resting_) return false;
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
        return invalid(fmt::format(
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
    const auto checked = broker::check_publish_properties(scan, account_.user, is_impersonator_);
    if (checked.has_error()) return error_of_core(checked.error());
    return {};
}

LocalSession::ChannelState* LocalSession::opened(std::uint16_t number) {
    if (is_closing_) return nullptr;
    const auto [found, is_new] = channels_.try_emplace(number);
    if (is_new)
        commands_.emplace_back(broker::OpenChannel{id_, ChannelId(number), has_channel_limit_});
    return found->second.is_closing ? nullptr : &found->second;
}

LocalSession::ChannelState* LocalSession::listening(ChannelId id) {
    const auto found = channels_.find(id.value());
    if (found == channels_.end() || found->second.is_closing || is_closing_) return nullptr;
    return &found->second;
}

void LocalSession::call(std::uint16_t number, amqp::Method method) {
    ChannelState* const channel = opened(number);
    if (!channel) return;
    const ChannelId id(number);
    if (auto* const consume = std::get_if<amqp::BasicConsume>(&method)) {
        channel->slot = kConsumerSlot;
        channel->is_consuming = true;
        commands_.emplace_back(broker::Consume{
            id_, id, kConsumerSlot, std::make_unique<amqp::BasicConsume>(std::move(*consume))});
    } else if (const auto* const ending = std::get_if<amqp::BasicCancel>(&method)) {
        cancel(id, *channel, ending->consumer_tag);
    } else {
        channel->is_confirming |= std::holds_alternative<amqp::ConfirmSelect>(method);
        commands_.emplace_back(
            broker::Perform{id_, id, std::make_unique<amqp::Method>(std::move(method))});
    }
}

void LocalSession::cancel(ChannelId id, ChannelState& channel, const Bytes& tag) {
    const broker::ConsumerSlot slot = std::exchange(channel.is_consuming, false) ? channel.slot : 0;
    commands_.emplace_back(broker::Cancel{id_, id, slot, channel.delivered, tag, false, true});
}

void LocalSession::publish(std::uint16_t number, const Outgoing& message) {
    ChannelState* const channel = opened(number);
    if (!channel) return;
    amqp::PropertiesScan scan;
    amqp::scan_properties(message.properties, scan);
    broker::MessageParts parts{
        ShortView::asserted(message.exchange),
        ShortView::asserted(message.routing_key),
        message.properties,
        message.body.size(),
        scan.priority,
        scan.persistent()};
    if (scan.has(amqp::property::kExpiration))
        parts.expiration_ms = std::get<std::uint64_t>(broker::parse_expiration(scan.expiration));
    broker::MessagePtr built = broker::MessageBuilder::build(pool_, parts, message.body);
    burst_bytes_ += built->charge();
    if (lane_.on_read) lane_.on_read(built->charge());
    const std::uint64_t seqno = channel->is_confirming ? ++channel->published : 0;
    commands_.emplace_back(broker::Publish{
        id_, ChannelId(number), message.mandatory, seqno, std::move(built), nullptr});
}

void LocalSession::settle(std::uint16_t number, std::uint64_t tag, Verdict verdict) {
    const ChannelId id(number);
    const ChannelState* const channel = listening(id);
    if (!channel) return;
    using broker::Outcome;
    // Consecutive acks share one command.
    auto* const last = commands_.empty() ? nullptr : std::get_if<broker::Settle>(&commands_.back());
    if (last && verdict == Verdict::ack && last->outcome == Outcome::ack && last->session == id_ &&
        last->channel == id && last->first + last->count == tag - 1) {
        ++last->count;
        return;
    }
    const Outcome otherwise = verdict == Verdict::discard ? Outcome::discard : Outcome::requeue;
    const Outcome outcome = verdict == Verdict::ack ? Outcome::ack : otherwise;
    commands_.emplace_back(
        broker::Settle{id_, id, channel->slot, outcome, tag - 1, 1, verdict == Verdict::retry});
}

void LocalSession::close_channel(std::uint16_t number) {
    ChannelState* const channel = opened(number);
    if (!channel) return;
    channel->is_closing = true;
    const ChannelId id(number);
    commands_.emplace_back(
        broker::CloseChannel{id_, id, {{id, channel->slot, channel->delivered}}});
}

void LocalSession::close() {
    if (std::exchange(is_closing_, true)) return;
    broker::CloseSession command{id_, {}};
    for (const auto& [number, channel] : channels_)
        command.progress.push_back({ChannelId(number), channel.slot, channel.delivered});
    commands_.emplace_back(std::move(command));
}

void LocalSession::fail(Error error) {
    close();
    if (auto* const events = std::exchange(link_->events, nullptr))
        events->on_end(std::move(error));
}

void LocalSession::on_socket_closed(Time) {
    fail({"the broker has dropped the connection", ErrorCode::disconnected});
}

void LocalSession::close_with(ChannelId id, const amqp::AmqpError& error) {
    ChannelState* const channel = listening(id);
    if (is_closing_ || (id != ChannelId(0) && !channel)) return;
    if (options_.on_error) options_.on_error(id_, id.value(), error);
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
    if (!channel || delivery.index != channel->delivered) return false;
    ++channel->delivered;
    taken_bytes_ += delivery.message->charge();
    return true;
}

std::size_t LocalSession::on_effects(std::span<broker::LaneEffect> effects, Time) {
    std::visit([this](auto& one) { apply(one); }, effects.front());
    return 1;
}

void LocalSession::end_of_turn(Time) {
    if (is_closing_ || taken_bytes_ < broker::kDeliveryWindowBytes / 4) return;
    commands_.emplace_back(broker::DeliveriesTaken{id_, std::exchange(taken_bytes_, 0)});
}

void LocalSession::apply(broker::Deliver& delivery) {
    taken_bytes_ += delivery.message->charge();
    ChannelState* const channel = listening(delivery.channel);
    if (!channel) return;
    channel->delivered = delivery.index + 1;
    link_->events->on_delivery(
        delivery.channel.value(),
        {channel->delivered, delivery.redelivered, std::move(delivery.message)});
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
    if (!listening(failed.channel)) return;
    channels_.erase(failed.channel.value());
    link_->events->on_closed(failed.channel.value(), error_of_core(*failed.error));
}

void LocalSession::apply(const broker::ChannelClosed& closed) {
    const auto channel = channels_.extract(closed.channel.value());
    if (channel && !is_closing_) link_->events->on_closed(channel.key(), channel.mapped().failure);
}

void LocalSession::apply(const broker::ConsumerCancelled& cancelled) {
    ChannelState* const channel = listening(cancelled.channel);
    if (channel && std::exchange(channel->is_consuming, false))
        link_->events->on_cancel(cancelled.channel.value());
}

void LocalSession::apply(const broker::LoginDecided& decided) {
    if (is_closing_) return;
    if (!decided.accepted) {
        const std::string text =
            fmt::format("login of user '{}' refused: {}", log_text(account_.user), *decided.reason);
        log_.log(LogLevel::warning, "connection in-process:{}: {}", id_.epoch, text);
        return fail({text, ErrorCode::access_refused});
    }
    if (!decided.user->empty()) account_.user = *decided.user;
    is_impersonator_ = decided.impersonator;
    amqp::Table properties;
    properties.add_string("product", "leveret");
    if (!account_.name.empty()) properties.add_string("connection_name", account_.name);
    commands_.emplace_back(broker::OpenVhost{
        id_, broker::VhostRequest{account_.vhost, std::move(properties), channel_max(), 0, 0}});
}

void LocalSession::apply(const broker::VhostOpened&) {
    if (!is_closing_) link_->events->on_open();
}

void LocalSession::apply(const broker::SessionFailed& failed) {
    if (!is_closing_) fail(error_of_core(*failed.error));
}

void LocalSession::apply(const broker::SessionClosed& closed) {
    is_done_ = true;
    if (closed.denial) return fail({closed.denial, ErrorCode::disconnected});
    if (auto* const events = std::exchange(link_->events, nullptr)) events->on_end(std::nullopt);
}

void LocalSession::apply(const broker::Throttle& throttle) {
    is_throttled_ = throttle.on;
    if (!is_throttled_ && !is_closing_) link_->events->on_writable();
}

}  // namespace lvt::api
