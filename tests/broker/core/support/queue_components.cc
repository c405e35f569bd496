#include "tests/broker/core/support/queue_components.h"

#include "protocol/amqp/properties.h"

#include <gtest/gtest.h>

namespace lvt::broker {

using storage::Lsn;

QueueComponents::QueueComponents(CoreOptions options) : core(std::move(options), random, log) {
    core.output.effects.resize(1);
    core.now.wall = Milliseconds{1'000'000};
    EXPECT_TRUE(core.topology.apply(PutVhost{"/"}).has_value());
    session.vhost = core.topology.find_vhost("/");
    channel.session = &session;
    channel.id = ChannelId(1);
    dispatcher.begin_turn();
}

Queue& QueueComponents::declare(ByteView name, const amqp::Table& arguments, bool durable) {
    const storage::QueueUid uid = core.topology.next_queue_uid();
    const auto put =
        core.topology.apply(PutQueue{"/", Bytes(name), uid, durable, false, false, arguments, {}});
    EXPECT_TRUE(put.has_value());
    queue_limits.apply_settings(*core.topology.find_entry(uid));
    return *core.topology.find_queue(uid);
}

Consumer& QueueComponents::consume(Queue& queue, std::uint64_t prefetch, bool no_ack) {
    auto consumer = std::make_unique<Consumer>(core.all_unacked);
    consumer->channel = &channel;
    consumer->queue = &queue;
    consumer->slot = static_cast<ConsumerSlot>(std::max<std::size_t>(channel.consumers.size(), 1));
    consumer->no_ack = no_ack;
    consumer->prefetch.limit = prefetch;
    consumer->channel_credit = &channel.credit;
    consumer->session_credit = &session.delivery_credit;
    channel.consumers.resize(consumer->slot + 1);
    Consumer& added = *(channel.consumers[consumer->slot] = std::move(consumer));
    consumers.add(added);
    dispatcher.open(queue);
    core.list_to_run(queue);
    return added;
}

void QueueComponents::publish(Queue& queue, ByteView body, bool persistent, ByteView expiration) {
    amqp::PropertiesBuilder builder;
    if (!expiration.empty())
        builder.set_text(amqp::property::kExpiration, ShortView::asserted(expiration));
    const Bytes properties = builder.build();
    MessageParts parts{
        "", ShortView::asserted(queue.entry.name), properties, body.size(), 0, persistent};
    if (!expiration.empty()) parts.expiration_ms = std::stoull(Bytes(expiration));
    MessagePtr message = MessageBuilder::build(core.pool, parts, body);
    message.mutable_get()->set_published_at_ms(core.wall_ms());
    const std::vector<Queue*> queues{&queue};
    (void)enqueuer.enqueue(queues, std::move(message), Origin::broker, &queue);
}

std::vector<Bytes> QueueComponents::turn() {
    consumers.resume_queues();
    dispatcher.run_all();
    if (core.commits.enabled()) {
        const Lsn last = core.commits.build(core.output.store, core.topology);
        core.commits.on_durable(last, core.topology, core.output.store);
        core.topology.for_each_queue([&](Queue& queue) { core.list_to_run(queue); });
        dispatcher.run_all();
    }
    dispatcher.begin_turn();
    std::vector<Bytes> out;
    for (const LaneEffect& effect : core.output.effects[0]) {
        if (const auto* const delivered = std::get_if<Deliver>(&effect))
            out.emplace_back(delivered->message->body());
    }
    core.output.effects[0].clear();
    return out;
}

void QueueComponents::pass(Milliseconds time) {
    core.now.monotonic += time;
    core.now.wall += time;
}

std::vector<Bytes> QueueComponents::ready(const Queue& queue) {
    std::vector<Bytes> out;
    queue.order.for_each_resident(
        [&](const QueuedMessage& entry) { out.emplace_back(entry.message->body()); });
    return out;
}

}  // namespace lvt::broker
