#include "tests/broker/core/support/random_work.h"

#include <array>

namespace lvt::broker {

namespace {

// The channels of a client.
constexpr std::uint16_t kPublishes = 1;
constexpr std::uint16_t kConsumes = 2;
constexpr std::uint16_t kTransactions = 3;
constexpr std::uint16_t kFetches = 4;

}  // namespace

void RandomWork::open(Client& client, std::uint16_t channel) {
    client.sim->send(channel, amqp::ChannelOpen{});
    if (channel == kPublishes) client.sim->send(channel, amqp::ConfirmSelect{});
    if (channel == kTransactions) client.sim->send(channel, amqp::TxSelect{});
}

void RandomWork::connect(SimBroker& broker) {
    broker_ = &broker;
    clients_.clear();
    broker.set_auto_sync(true);
    for (int i = 0; i < 3; ++i) {
        Client& client = clients_.emplace_back();
        client.sim = &broker.connect();
        for (const std::uint16_t channel : {kPublishes, kConsumes, kTransactions, kFetches})
            open(client, channel);
    }
    broker.run();
}

void RandomWork::run(int steps) {
    broker_->set_auto_sync(false);
    for (; steps > 0; --steps) {
        act(clients_[random_() % clients_.size()]);
        poll();
    }
    broker_->set_auto_sync(true);
}

void RandomWork::drop() {
    for (const Client& client : clients_) client.sim->drop();
    clients_.clear();
}

void RandomWork::act(Client& client) {
    switch (random_() % 13) {
        case 0:
        case 1:
        case 2:
        case 3:
            for (std::uint64_t left = 1 + random_() % 6; left > 0; --left) publish(client);
            break;
        case 4:
            for (std::uint64_t left = 1 + random_() % 4; left > 0; --left)
                send_message(client, kTransactions);
            client.sim->send(kTransactions, amqp::TxCommit{});
            break;
        case 5:
            consume(client);
            break;
        case 6:
        case 7:
            settle(client);
            break;
        case 8:
            if (chance(8))
                client.sim->send(kFetches, amqp::QueuePurge{0, any_queue(), false});
            else
                client.sim->send(kFetches, amqp::BasicGet{0, any_queue(), true});
            break;
        case 9:
            broker_->sync();
            break;
        case 10:
            broker_->advance(Milliseconds{chance(4) ? 400 : 10});
            break;
        case 11:
            broker_->run(static_cast<int>(random_() % 30));
            break;
        case 12:
            operate();
            break;
    }
}

void RandomWork::operate() {
    if (chance(2)) return broker_->begin(PeekMessages{"/", any_queue(), 1 + random_() % 50, 0, {}});
    MoveMessages move;
    move.vhost = "/";
    move.queue = any_queue();
    move.target = any_queue();
    if (chance(2)) {
        move.count = 1 + random_() % 9;
    } else {
        for (std::uint64_t left = 1 + random_() % 9; left > 0; --left)
            move.positions.push_back(1 + random_() % 200);
    }
    if (chance(3)) move.to = MoveMessages::To::where_it_died;
    broker_->begin(std::move(move));
}

void RandomWork::publish(Client& client) {
    client.unconfirmed[client.next_seqno++] = send_message(client, kPublishes);
}

Bytes RandomWork::send_message(Client& client, std::uint16_t channel) {
    const bool transient = transient_ && chance(3);
    Bytes id = (transient ? kTransient : "") + std::to_string(++last_id_);
    Bytes body = id + " ";
    body.append(chance(large_one_in_) ? 300'000 : random_() % 1000, '.');
    amqp::PropertiesBuilder properties;
    properties.set_delivery_mode(transient ? 1 : 2);
    if (chance(3)) properties.set_priority(static_cast<std::uint8_t>(random_() % 5));
    if (chance(5)) {
        constexpr std::array<ShortView, 4> kTimes = {"0", "60", "700", "4000"};
        properties.set_text(amqp::property::kExpiration, kTimes[random_() % kTimes.size()]);
    }
    Bytes exchange;
    if (chance(3)) exchange = QueueGraph::kFanout;
    if (chance(8) && channel == kPublishes) {
        exchange = QueueGraph::kDelayed;
        amqp::Table headers;
        headers.add_long("x-delay", static_cast<std::int64_t>(random_() % 2000));
        properties.set_headers(headers);
    }
    const Bytes key = exchange.empty() ? any_queue() : Bytes();
    client.sim->publish_with(channel, exchange, key, properties.build(), body);
    return id;
}

void RandomWork::consume(Client& client) {
    if (std::exchange(client.consuming, !client.consuming)) {
        client.sim->send(kConsumes, amqp::BasicCancel{"c", false});
        return;
    }
    const auto prefetch = static_cast<std::uint16_t>(1 + random_() % 20);
    client.sim->send(kConsumes, amqp::BasicQos{0, prefetch, false});
    amqp::BasicConsume consume;
    consume.queue = any_queue();
    consume.consumer_tag = "c";
    consume.no_ack = client.no_ack = chance(4);
    client.sim->send(kConsumes, consume);
}

void RandomWork::settle(Client& client) {
    if (client.unacked.empty()) return;
    const auto at =
        std::next(client.unacked.begin(), static_cast<int>(random_() % client.unacked.size()));
    const std::uint64_t tag = *at;
    client.unacked.erase(at);
    if (chance(2))
        client.sim->ack(kConsumes, tag);
    else
        client.sim->nack(kConsumes, tag, false, chance(2));
}

void RandomWork::poll() {
    for (Client& client : clients_) {
        for (const Received& received : client.sim->poll()) on_received(client, received);
    }
}

void RandomWork::on_received(Client& client, const Received& received) {
    if (const auto* const ack = std::get_if<amqp::BasicAck>(&received.method)) {
        on_confirm(client, ack->delivery_tag, ack->multiple, true);
    } else if (const auto* const nack = std::get_if<amqp::BasicNack>(&received.method)) {
        on_confirm(client, nack->delivery_tag, nack->multiple, false);
    } else if (const auto* const deliver = std::get_if<amqp::BasicDeliver>(&received.method)) {
        if (!client.no_ack) client.unacked.insert(deliver->delivery_tag);
    } else if (std::holds_alternative<amqp::ChannelClose>(received.method)) {
        // A queue has rejected a part of a transaction.
        client.sim->send(received.channel, amqp::ChannelCloseOk{});
        open(client, received.channel);
    }
}

void RandomWork::on_confirm(Client& client, std::uint64_t seqno, bool multiple, bool good) {
    auto& waiting = client.unconfirmed;
    const auto end = waiting.upper_bound(seqno);
    const auto begin = multiple ? waiting.begin() : std::prev(end);
    for (auto at = begin; at != end && good; ++at) confirmed_.insert(at->second);
    waiting.erase(begin, end);
}

}  // namespace lvt::broker
