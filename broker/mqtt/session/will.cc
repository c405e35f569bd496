#include "broker/mqtt/session/will.h"

#include "broker/auth/backend_outage.h"
#include "broker/core/message/publish_check.h"
#include "broker/mqtt/mapping/names.h"

#include <algorithm>

namespace lvt::broker::mqtt {
namespace {

/// The queue of a delayed will outlives its message by this time.
constexpr std::uint32_t kWillQueueSpareSeconds = 60;

}  // namespace

void Will::limit_delay(std::uint32_t session_expiry_s) {
    const std::uint32_t wanted_s =
        will_.packet().properties.number(PropertyId::will_delay).value_or(0);
    will_.delay_s =
        std::min({wanted_s, session_expiry_s, kExpirySecondsMax - kWillQueueSpareSeconds});
}

void Will::prepare(
    Context& context, std::uint32_t session_expiry_s, const std::function<void(bool)>& done) {
    limit_delay(session_expiry_s);
    const Bytes key(ShortText::key_of(will_.topic, context.config)->view());
    const auto on_queue_checked = [this, done](const amqp::AmqpError* error) {
        may_use_queue_ = !error;
        done(true);
    };
    const auto on_topic_checked = [this, &context, done, on_queue_checked](bool may_publish) {
        // A queue cannot retain its dead letters.
        if (!may_publish || will_.delay_s == 0 || will_.retain) return done(may_publish);
        context.link.may_publish("", {}, [&context, done, on_queue_checked](bool may_enqueue) {
            if (!may_enqueue) return done(true);
            // A conditional deletion needs the same permission as a declaration.
            amqp::QueueDelete remove;
            remove.if_empty = true;
            remove.queue = will_queue_name(context.client_id);
            context.link.perform(std::move(remove), on_queue_checked);
        });
    };
    context.link.open_exempt(kTopologyChannel);
    context.link.may_publish(context.config.exchange, key, on_topic_checked);
}

bool Will::publish(Context& context, Inbox& inbox) const {
    // Unlike a record, a dead letter waits for a subscriber whose node is down. But the close
    // cannot wait for the queue's declaration during an alarm or a stop.
    const bool is_stopping =
        context.failure && context.failure->reason == Reason::server_shutting_down;
    const bool prefers_queue = may_use_queue_ && context.host.is_clustered() && !is_stopping &&
                               context.core.blocked_reason().empty();
    if (will_.delay_s > 0 && is_stored && !prefers_queue) return false;
    if (will_.delay_s > 0 && may_use_queue_) {
        enqueue(context, inbox);
        return true;
    }
    // Only a permitted will is stored.
    inbox.publish_will(will_.packet(), is_stored);
    return true;
}

void Will::check_again(Context& context) const {
    // The will's own publish is checked, but it cannot ask a login backend from behind an alarm.
    if (is_published && will_.delay_s == 0 && context.core.blocked_reason().empty()) return;
    Bytes key(ShortText::key_of(will_.topic, context.config)->view());
    context.link.perform(
        refused_publish(
            context.config.exchange,
            std::move(key),
            {amqp::ReplyCode::precondition_failed, "a permission check"}),
        nullptr,
        kWillChannel);
}

bool Will::is_refusal(const LaneEffect& effect) {
    const auto* const failed = std::get_if<ChannelFailed>(&effect);
    return failed && failed->channel == kWillChannel &&
           failed->error->code == amqp::ReplyCode::access_refused &&
           !is_backend_outage(failed->error->text);
}

void Will::enqueue(Context& context, Inbox& inbox) const {
    const PublishPacket will = will_.packet();
    const std::uint32_t delay_s = will_.delay_s;
    const Bytes name = will_queue_name(context.client_id);
    amqp::QueueDeclare queue;
    queue.queue = name;
    queue.durable = true;
    queue.arguments.add_string("x-dead-letter-exchange", context.config.exchange)
        .add_string(
            "x-dead-letter-routing-key", ShortText::key_of(will.topic, context.config)->view())
        .add_long("x-message-ttl", std::int64_t{delay_s} * 1000)
        .add_long("x-expires", std::int64_t{delay_s + kWillQueueSpareSeconds} * 1000);
    context.link.perform(std::move(queue), nullptr, kPublishChannel);
    // The message's own expiry would end the delay early.
    Bytes bytes;
    will.properties.for_each([&](const Property& one) {
        if (one.id != PropertyId::message_expiry) append_property(bytes, one);
    });
    PublishPacket waiting = will;
    waiting.properties = Properties::of(bytes, PacketType::will).value_or(Properties());
    MessagePtr message =
        inbox.build(waiting, {}, ShortView::asserted(name), {.keeps_original = true});
    // A will of QoS 0 must survive a restart too.
    message.mutable_get()->keep();
    inbox.submit_will(std::move(message), is_stored);
}

}  // namespace lvt::broker::mqtt
