#include "tests/broker/core/support/stream_work.h"

#include "protocol/amqp/properties.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace lvt::broker {

void declare_stream(SimClient& client, ByteView name, amqp::Table arguments) {
    amqp::QueueDeclare declare;
    declare.queue = name;
    declare.durable = true;
    declare.arguments = std::move(arguments.add_string("x-queue-type", "stream"));
    client.call<amqp::QueueDeclareOk>(1, declare);
}

void consume_stream(
    SimClient& client, ByteView name, const amqp::Table& arguments, std::uint16_t prefetch,
    ByteView tag) {
    client.send(1, amqp::BasicQos{0, prefetch, false});
    amqp::BasicConsume consume;
    consume.queue = name;
    consume.consumer_tag = tag;
    consume.arguments = arguments;
    client.send(1, consume);
}

std::int64_t offset_of(const Received& delivery) {
    const ByteView headers = amqp::Properties(delivery.properties).headers().value_or("");
    const auto offset = amqp::TableView(headers).find("x-stream-offset");
    return offset ? offset->integer().value_or(-1) : -1;
}

StreamWork::StreamWork(std::uint64_t seed, Connect connect)
    : random_(seed), connect_(std::move(connect)), is_limited_(seed % 3 == 1) {
    amqp::Table arguments;
    arguments.add_long("x-stream-max-segment-size-bytes", 300);
    if (is_limited_) arguments.add_long("x-max-length-bytes", 2000);
    declare_stream(connect_(0), kName, std::move(arguments));
}

void StreamWork::act(std::size_t node) {
    Client& client = clients_[node];
    if (client.sim && !poll(client)) client = {};
    if (!client.sim) {
        client.sim = &connect_(node);
        client.sim->send(1, amqp::ConfirmSelect{});
    }
    if (!client.consumes && random_() % 2 == 0) {
        const bool is_tracked = random_() % 2 == 0;
        start_consumer(client, is_tracked || random_() % 2 == 0 ? "first" : "next", is_tracked);
    }
    for (std::uint64_t left = random_() % 4; left > 0; --left) {
        client.unconfirmed[++client.published] = messages_;
        const Bytes body = std::to_string(messages_++) + Bytes(random_() % 200, ' ');
        client.sim->publish(1, "", kName, body, random_() % 2 == 0);
    }
    acknowledge(client, 70);
}

void StreamWork::start_consumer(Client& client, ByteView start, bool is_tracked) {
    amqp::Table arguments;
    arguments.add_string("x-stream-offset", start)
        .add_bool("x-stream-automatic-offset-tracking", is_tracked);
    consume_stream(*client.sim, kName, arguments, static_cast<std::uint16_t>(1 + random_() % 30));
    client.consumes = true;
    client.is_tracked = is_tracked;
}

void StreamWork::acknowledge(Client& client, std::uint64_t percent) {
    std::erase_if(client.unacked, [&](const auto& one) {
        if (random_() % 100 >= percent) return false;
        client.sim->ack(1, one.first);
        if (client.is_tracked) acked_by_name_.insert(one.second);
        return true;
    });
}

void StreamWork::lose(std::size_t node) {
    const auto client = clients_.extract(node);
    if (client) poll(client.mapped());
}

bool StreamWork::poll(Client& client) {
    bool is_open = true;
    const auto answer = [&](std::uint64_t tag, bool multiple, bool confirms) {
        std::erase_if(client.unconfirmed, [&](const auto& one) {
            const bool is_meant = one.first == tag || (multiple && one.first < tag);
            if (is_meant && confirms) confirmed_.insert(one.second);
            return is_meant;
        });
    };
    for (const Received& one : client.sim->poll()) {
        if (const auto* const ack = std::get_if<amqp::BasicAck>(&one.method))
            answer(ack->delivery_tag, ack->multiple, true);
        if (const auto* const nack = std::get_if<amqp::BasicNack>(&one.method))
            answer(nack->delivery_tag, nack->multiple, false);
        if (std::holds_alternative<amqp::BasicDeliver>(one.method)) on_delivery(client, one);
        if (std::holds_alternative<amqp::BasicConsumeOk>(one.method)) client.owed_from = messages_;
        EXPECT_FALSE(std::holds_alternative<amqp::BasicCancel>(one.method));
        is_open = is_open && !std::holds_alternative<amqp::ChannelClose>(one.method) &&
                  !std::holds_alternative<amqp::ConnectionClose>(one.method);
    }
    return is_open;
}

void StreamWork::on_delivery(Client& client, const Received& delivery) {
    const std::int64_t offset = offset_of(delivery);
    const std::uint64_t number = std::stoull(delivery.body);
    EXPECT_EQ(seen_.try_emplace(offset, number).first->second, number) << "at offset " << offset;
    EXPECT_GT(offset, client.last);
    EXPECT_TRUE(is_limited_ || !client.first || offset == client.last + 1) << "gap at " << offset;
    if (!client.first && client.is_tracked && !is_limited_) {
        const auto acked =
            std::distance(acked_by_name_.begin(), acked_by_name_.lower_bound(offset));
        EXPECT_EQ(acked, offset) << "the remembered offset has skipped messages";
    }
    if (!client.first) client.first = offset;
    client.last = offset;
    client.unacked[std::get<amqp::BasicDeliver>(delivery.method).delivery_tag] = offset;
}

void StreamWork::finish(const std::function<void()>& pass_time) {
    Client& reader = clients_[~std::size_t{0}];
    reader.sim = &connect_(0);
    start_consumer(reader, "first", false);
    for (int idle = 0; idle < 3; ++idle) {
        pass_time();
        for (auto& [node, client] : clients_) {
            if (!poll(client)) client.owed_from.reset();
            if (!client.unacked.empty()) idle = 0;
            acknowledge(client, 100);
        }
    }
    ASSERT_TRUE(reader.owed_from) << "the stream cannot be read";
    EXPECT_EQ(reader.last, seen_.empty() ? -1 : seen_.rbegin()->first);
    std::set<std::uint64_t> numbers;
    for (const auto& [offset, number] : seen_) {
        EXPECT_TRUE(numbers.insert(number).second) << "twice in the stream: " << number;
        for (const auto& [node, client] : clients_) {
            if (is_limited_ || client.is_tracked || number < client.owed_from.value_or(messages_))
                continue;
            EXPECT_TRUE(client.first && *client.first <= offset && offset <= client.last)
                << "the consumer at node " << node << " has missed offset " << offset;
        }
    }
    for (const std::uint64_t number : confirmed_)
        EXPECT_TRUE(is_limited_ || numbers.contains(number)) << "confirmed and lost: " << number;
    EXPECT_TRUE(is_limited_ || reader.first.value_or(0) == 0);
    for (auto& [node, client] : std::exchange(clients_, {})) client.sim->drop();
}

}  // namespace lvt::broker
