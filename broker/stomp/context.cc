#include "broker/stomp/context.h"

#include "broker/stomp/queue_headers.h"
#include "protocol/base/log_text.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker::stomp {
namespace {

/// A connection remembers the declarations of this many queues, and then starts again.
constexpr std::size_t kDeclaredQueuesMax = 1024;

}  // namespace

std::uint64_t Receipts::number_publish() {
    confirmed_.push_back(false);
    return confirmed_through_ + confirmed_.size();
}

void Receipts::on_confirm(std::uint64_t first, std::uint64_t last) {
    last = std::min<std::uint64_t>(last, confirmed_through_ + confirmed_.size());
    for (std::uint64_t number = std::max(first, confirmed_through_ + 1); number <= last; ++number)
        confirmed_[number - confirmed_through_ - 1] = true;
    for (; !confirmed_.empty() && confirmed_.front(); ++confirmed_through_) confirmed_.drop_front();
}

void Receipts::add(ByteView id) {
    bytes_ += sizeof(Waiting) + id.size();
    waiting_.push_back({Bytes(id), requests_, confirmed_through_ + confirmed_.size()});
}

void Receipts::withdraw(ByteView id) {
    for (std::size_t i = 0; i < waiting_.size(); ++i) {
        if (waiting_[i].id != id) continue;
        bytes_ -= sizeof(Waiting) + id.size();
        waiting_.take(i);
        return;
    }
}

std::optional<Bytes> Receipts::take_due() {
    if (waiting_.empty()) return std::nullopt;
    const Waiting& first = waiting_.front();
    if (replies_ < first.requests || confirmed_through_ < std::max(first.publishes, repeated_))
        return std::nullopt;
    bytes_ -= sizeof(Waiting) + first.id.size();
    return waiting_.pop_front().id;
}

Bytes Receipts::of_publish(std::uint64_t number) const {
    for (std::size_t i = 0; i < waiting_.size(); ++i)
        if (waiting_[i].publishes == number) return waiting_[i].id;
    return {};
}

void Context::add_receipt(const Frame& frame) {
    if (const std::optional<ByteView> id = frame.find("receipt")) receipts.add(*id);
}

void Context::request(amqp::Method method, ChannelId channel) {
    receipts.on_request();
    core.perform(channel, std::move(method));
}

Checked<const amqp::QueueDeclare*> Context::remember_queue(const Frame& frame, const Bytes& queue) {
    if (const auto known = declared.find(queue); known != declared.end()) return &known->second;
    auto declare = declaration_of(frame, Destination::Kind::queue, queue);
    if (declare.has_error()) return declare.error();
    if (declared.size() == kDeclaredQueuesMax) declared.clear();
    return &(declared[queue] = std::move(*declare));
}

void Context::send_frame(ByteView head, ByteView body) {
    for (const ByteView part : {head, body, ByteView(kFrameEnd)}) answer(part);
}

void Context::send_receipts() {
    while (const std::optional<Bytes> id = receipts.take_due()) {
        Bytes head = "RECEIPT\n";
        append_header(head, "receipt-id", *id);
        send_frame(head + '\n');
    }
}

void Context::send_error(const Problem& problem, Header about) {
    write_log(
        problem.closes ? LogLevel::warning : LogLevel::debug,
        fmt::format("{}: {}", problem.message, trimmed(problem.detail)));
    send_receipts();
    Bytes head = "ERROR\n";
    append_header(head, "message", problem.message);
    head += "content-type:text/plain\nversion:1.0,1.1,1.2\n";
    if (!about.second.empty()) append_header(head, about.first, about.second);
    append_length(head, problem.detail.size());
    send_frame(head, problem.detail);
}

void Context::write_log(LogLevel level, ByteView text) const {
    if (!log.enabled(level)) return;
    log.log(level, "STOMP connection {}: {}", peer.address, log_text(text));
}

Problem problem_of(const amqp::AmqpError& error) {
    return {lower_case(amqp::reply_code_name(error.code)), error.reply_text(), true};
}

}  // namespace lvt::broker::stomp
