#include "broker/client/channel.h"

#include "protocol/amqp/properties.h"
#include "protocol/amqp/table.h"

#include <string>

namespace lvt::api {
namespace {

/// The width of an integer is not part of an ID.
std::optional<Bytes> deduplication_id_in(ByteView headers) {
    const auto id = amqp::TableView(headers).find("x-deduplication-header");
    if (!id) return std::nullopt;
    const auto number = id->integer();
    return number ? std::to_string(*number) : Bytes(id->raw);
}

}  // namespace

std::shared_ptr<const void> PendingAcks::add(ByteView properties) {
    const auto headers = amqp::Properties(properties).headers();
    if (!headers) return nullptr;
    const std::optional<Bytes> id = deduplication_id_in(*headers);
    const auto entry = id ? ids_->insert(*id) : ids_->end();
    std::shared_ptr<const void> ack(ids_.get(), [ids = ids_, entry](const void*) {
        if (entry != ids->end()) ids->erase(entry);
    });
    last_ = ack;
    return ack;
}

std::optional<PendingAcks::Wait> PendingAcks::wait_of(ByteView properties, Milliseconds until) {
    if (last_.expired()) return std::nullopt;
    const auto headers = amqp::Properties(properties).headers();
    if (!headers) return std::nullopt;
    if (const auto id = deduplication_id_in(*headers); id && ids_->contains(*id))
        return Wait{last_, Milliseconds::max()};
    if (awaited_.expired()) {
        awaited_ = last_;
        awaited_until_ = until;
    }
    return Wait{last_, awaited_until_};
}

void Channel::call(amqp::Method method, OnReply on_reply) {
    if (!is_open()) return;
    calls_.push_back(std::move(on_reply));
    if (!must_wait()) return send(std::move(method));
    unsent_.emplace_back([this, method = std::move(method)] { send(method); });
}

void Channel::await_attempt(OnReply on_reply) {
    if (!is_open()) return;
    calls_.push_back(std::move(on_reply));
    if (!must_wait()) return transport_->await_attempt(number_);
    unsent_.emplace_back([this] { transport_->await_attempt(number_); });
}

void Channel::send(amqp::Method method) {
    is_committing_ = std::holds_alternative<amqp::TxCommit>(method);
    transport_->call(number_, std::move(method));
}

void Channel::publish(const Outgoing& message) {
    if (!is_open()) return;
    if (!must_wait()) return transport_->publish(number_, message);
    unsent_.emplace_back([this, message] { transport_->publish(number_, message); });
}

void Channel::settle(std::uint64_t tag, Verdict verdict, Milliseconds delay) {
    if (!is_open()) return;
    if (!must_wait()) return transport_->settle(number_, tag, verdict, delay);
    unsent_.emplace_back([=, this] { transport_->settle(number_, tag, verdict, delay); });
}

void Channel::close() {
    if (is_open_.exchange(false)) transport_->close_channel(number_);
}

void Channel::on_reply(const amqp::Method& reply) {
    if (calls_.empty()) return;
    const OnReply done = std::move(calls_.front());
    calls_.pop_front();
    if (std::holds_alternative<amqp::TxCommitOk>(reply) ||
        std::holds_alternative<amqp::ChannelClose>(reply) ||
        std::holds_alternative<amqp::TxRollbackOk>(reply))
        is_committing_ = false;
    for (; !is_committing_ && !unsent_.empty(); unsent_.pop_front()) unsent_.front()();
    if (done) done(reply);
}

void Channel::end(const std::optional<Error>& error, bool of_connection) {
    const Events last = std::exchange(events, {});
    const std::deque<OnReply> calls = std::exchange(calls_, {});
    unsent_.clear();
    if (!is_open_.exchange(false) || !error) return;
    for (const OnReply& done : calls)
        if (done) done(*error);
    if (last.on_lost) last.on_lost(*error, of_connection);
}

}  // namespace lvt::api
