#include "tests/broker/core/support/shard_clients.h"

#include "broker/core/definitions/service.h"
#include "broker/core/peer/peer_item.h"
#include "protocol/amqp/properties.h"

#include <gtest/gtest.h>

namespace lvt::broker {

std::uint64_t ShardLedger::publish(std::uint64_t channel, std::vector<Bytes> queues) {
    published_.push_back({channel, std::move(queues)});
    return published_.size() - 1;
}

void ShardLedger::confirm(std::uint64_t message) {
    for (const Bytes& queue : published_[message].queues) confirmed_.emplace(queue, message);
}

void ShardLedger::deliver(const Copy& copy, bool redelivered, std::uint64_t asked) {
    const auto& [queue, message] = copy;
    const auto answered = answered_.find(copy);
    EXPECT_TRUE(answered == answered_.end() || answered->second > asked)
        << queue << ": " << message << " came again after its ack was answered";
    if (redelivered) return;
    EXPECT_TRUE(delivered_.insert(copy).second)
        << queue << ": " << message << " came again as if for the first time";
    if (queue != ordered_) return;
    std::uint64_t& last = last_delivered_[{asked, published_[message].channel}];
    EXPECT_LE(std::exchange(last, message), message) << queue << ": out of order";
}

void ShardLedger::expect_rest(const Bytes& queue, const std::vector<Received>& rest) {
    const std::uint64_t asked = moment();
    std::set<Copy> found;
    // Redelivered or not, the messages must be in the order of their publishers.
    std::map<std::uint64_t, std::uint64_t> last;
    for (const Received& one : rest) {
        const Copy copy{queue, std::stoull(one.body)};
        EXPECT_TRUE(found.insert(copy).second) << queue << ": " << one.body << " is there twice";
        EXPECT_LE(std::exchange(last[published_[copy.second].channel], copy.second), copy.second)
            << queue << ": out of order";
        deliver(copy, std::get<amqp::BasicGetOk>(one.method).redelivered, asked);
    }
    for (const Copy& copy : confirmed_) {
        EXPECT_TRUE(copy.first != queue || acked_.contains(copy) || found.contains(copy))
            << queue << ": " << copy.second << " was confirmed and is lost";
    }
}

void ShardLedger::count_deliveries(const TurnOutput& output) {
    std::vector<MessagePtr> messages;
    const auto count = [&](const MessagePtr& message) {
        messages.push_back(message);
        ++deliveries_[Bytes(message->body())];
    };
    for (const PeerBatch& batch : output.peers) {
        PeerBatchReader reader(batch.bytes, pool_);
        (void)reader.number();
        for (PeerItem item; reader.next(item).value();) {
            if (const auto* const one = std::get_if<ShardDeliver>(&item))
                count(one->deliver.message);
            if (const auto* const one = std::get_if<ShardGot>(&item)) count(one->got.message);
            if (const auto* const one = std::get_if<Deliver>(&item)) count(one->message);
            if (const auto* const one = std::get_if<GotMessage>(&item)) count(one->message);
        }
    }
    for (const LaneEffect& effect : output.effects.front()) {
        if (const auto* const one = std::get_if<Deliver>(&effect)) count(one->message);
        if (const auto* const one = std::get_if<GotMessage>(&effect)) count(one->message);
    }
    for (const MessagePtr& message : messages) {
        const amqp::TableView headers(
            amqp::Properties(message->properties()).headers().value_or(ByteView()));
        const auto counted = headers.find("x-delivery-count");
        EXPECT_LT(counted ? counted->integer().value_or(0) : 0, deliveries_[Bytes(message->body())])
            << message->body();
    }
}

ShardClient::ShardClient(SimClient& client, ShardLedger& ledger, std::mt19937_64& random, Mode mode)
    : client_(client), ledger_(ledger), random_(random), mode_(mode), id_(ledger.moment()) {
    if (mode_ == Mode::transactions) client_.send(1, amqp::TxSelect{});
    if (mode_ == Mode::confirms) client_.send(1, amqp::ConfirmSelect{});
}

void ShardClient::publish(ByteView exchange, ByteView key, std::vector<Bytes> queues) {
    const std::uint64_t message = ledger_.publish(id_, std::move(queues));
    if (mode_ != Mode::confirms)
        work_.published.push_back(message);
    else
        open_[++published_] = message;
    // A replicated queue promises the same for transient messages.
    client_.publish(1, exchange, key, std::to_string(message), message % 3 != 0);
}

void ShardClient::get(const Bytes& queue) {
    amqp::BasicGet get;
    get.queue = queue;
    gets_.push_back({queue, ledger_.moment()});
    client_.send(1, get);
}

void ShardClient::toggle_consumer(const Bytes& queue) {
    if (const auto tag = tags_.extract(queue))
        return client_.send(1, amqp::BasicCancel{tag.mapped(), false});
    const std::uint64_t moment = ledger_.moment();
    amqp::BasicConsume consume;
    consume.queue = queue;
    consume.consumer_tag = tags_[queue] = std::to_string(moment);
    consumers_[consume.consumer_tag] = {queue, moment};
    client_.send(1, consume);
}

void ShardClient::commit() {
    if (mode_ != Mode::transactions) return;
    for (const ShardLedger::Copy& copy : work_.acked) ledger_.ack(copy);
    commits_.push_back(std::exchange(work_, {}));
    client_.send(1, amqp::TxCommit{});
}

void ShardClient::close() {
    closing_ = true;
    closes_connection_ = mode_ == Mode::unconfirmed && id_ % 2 == 0;
    if (closes_connection_)
        client_.send(0, amqp::ConnectionClose{});
    else
        client_.send(1, amqp::ChannelClose{});
}

void ShardClient::on_confirm(std::uint64_t tag, bool multiple, bool acked) {
    const auto end = open_.upper_bound(tag);
    auto at = multiple ? open_.begin() : open_.lower_bound(tag);
    EXPECT_TRUE(at != end) << "publish " << tag << " is answered twice";
    for (; at != end; at = open_.erase(at)) {
        if (acked)
            ledger_.confirm(at->second);
        else
            ++nacks_;
    }
}

/// Most messages are acknowledged or rejected at once, some later, some never.
void ShardClient::on_message(
    const Asked& asked, const Bytes& body, std::uint64_t tag, bool redelivered) {
    held_.emplace_back(tag, ShardLedger::Copy{asked.queue, std::stoull(body)});
    ledger_.deliver(held_.back().second, redelivered, asked.moment);
    while (!closing_ && !held_.empty() && random_() % 5 > 0) {
        const auto one = held_.begin() + static_cast<std::ptrdiff_t>(random_() % held_.size());
        if (mode_ != Mode::transactions) ledger_.ack(one->second);
        work_.acked.push_back(one->second);
        if (one->second.second % 4 == 0)
            client_.nack(1, one->first, false, false);
        else
            client_.ack(1, one->first);
        held_.erase(one);
    }
}

void ShardClient::on_done(const Work& work) {
    for (const std::uint64_t message : work.published) ledger_.confirm(message);
    for (const ShardLedger::Copy& copy : work.acked) ledger_.answer_ack(copy);
}

bool ShardClient::poll() {
    for (const Received& one : client_.poll()) {
        if (const auto* const ack = std::get_if<amqp::BasicAck>(&one.method)) {
            on_confirm(ack->delivery_tag, ack->multiple, true);
        } else if (const auto* const nack = std::get_if<amqp::BasicNack>(&one.method)) {
            on_confirm(nack->delivery_tag, nack->multiple, false);
        } else if (const auto* const got = std::get_if<amqp::BasicGetOk>(&one.method)) {
            // A client discards replies after its close, and the broker may skip some of them.
            if (!closing_) on_message(gets_.front(), one.body, got->delivery_tag, got->redelivered);
            gets_.pop_front();
        } else if (const auto* const deliver = std::get_if<amqp::BasicDeliver>(&one.method)) {
            on_message(
                consumers_.at(deliver->consumer_tag),
                one.body,
                deliver->delivery_tag,
                deliver->redelivered);
        } else if (std::holds_alternative<amqp::BasicGetEmpty>(one.method)) {
            gets_.pop_front();
        } else if (std::holds_alternative<amqp::TxCommitOk>(one.method)) {
            on_done(commits_.front());
            commits_.pop_front();
        } else if (
            std::holds_alternative<amqp::ChannelCloseOk>(one.method) ||
            std::holds_alternative<amqp::ConnectionCloseOk>(one.method)) {
            if (mode_ != Mode::transactions) on_done(work_);
            return false;
        } else if (std::holds_alternative<amqp::ChannelClose>(one.method)) {
            return false;
        } else if (const auto* const close = std::get_if<amqp::ConnectionClose>(&one.method)) {
            EXPECT_EQ(close->reply_code, 320) << close->reply_text;
            // A node that is frozen or cut off for ten seconds leaves service.
            EXPECT_TRUE(
                closing_ || mode_ == Mode::unconfirmed || close->reply_text.contains(kOutOfService))
                << close->reply_text;
            return false;
        } else {
            EXPECT_FALSE(std::holds_alternative<amqp::BasicCancel>(one.method));
        }
    }
    return true;
}

}  // namespace lvt::broker
