#include "broker/mqtt/session/will.h"

#include "broker/mqtt/mapping/names.h"

#include <algorithm>

namespace lvt::broker::mqtt {
namespace {

/// The queue of a delayed will outlives its message by this time.
constexpr std::uint32_t kWillQueueSpareSeconds = 60;

}  // namespace

void Will::prepare(Context& context, const std::function<void()>& done) {
    const PublishPacket& will = kept_.packet;
    const std::uint32_t delay_s = will.properties.number(PropertyId::will_delay).value_or(0);
    // A queue cannot retain its dead letters, so a retained will is not delayed.
    if (delay_s == 0 || will.retain || !context.is_stored) return done();
    const Bytes key(ShortText::key_of(will.topic, context.config)->view());
    const auto on_queue_checked = [this, delay_s, done](const amqp::AmqpError* error) {
        if (!error) delay_s_ = std::min(delay_s, kExpirySecondsMax - kWillQueueSpareSeconds);
        done();
    };
    context.link.may_publish(context.config.exchange, key, [=, &context](bool may_publish) {
        if (!may_publish) return done();
        context.link.may_publish("", {}, [=, &context](bool may_enqueue) {
            if (!may_enqueue) return done();
            // A conditional deletion needs the same permission as a declaration.
            amqp::QueueDelete remove;
            remove.if_empty = true;
            remove.queue = will_queue_name(context.client_id);
            context.link.perform(std::move(remove), on_queue_checked);
        });
    });
}

void Will::publish(Context& context, Inbox& inbox, std::uint32_t session_expiry_s) const {
    const PublishPacket& will = kept_.packet;
    const std::uint32_t delay_s = std::min(delay_s_, session_expiry_s);
    if (delay_s == 0) return inbox.publish_will(will);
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
    inbox.submit_will(
        inbox.build(waiting, {}, ShortView::asserted(name), {.keeps_original = true}));
}

}  // namespace lvt::broker::mqtt
