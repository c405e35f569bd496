// LineSession: the smallest protocol that a lane can drive. Each command is one line:
//
//   login USER PASSWORD   opens "/" and the queue "lines", and answers "welcome USER at ADDRESS"
//   send TEXT             publishes to that queue, which comes back as "message TEXT"
#pragma once

#include "broker/session/socket_session.h"

#include <sstream>

namespace lvt::broker {

class LineSession final : public SocketSession {
public:
    explicit LineSession(SessionParts parts)
        : SocketSession(context_), context_(std::move(parts)) {}

    void close_with(ChannelId /*channel*/, const amqp::AmqpError& error) override {
        end(error.text);
    }
    void cancel_consumer(ChannelId /*channel*/, const Bytes& /*tag*/) override { end("cancelled"); }
    bool is_closing_by_client() const override { return false; }
    bool has_partial_input() const override { return !input_.empty(); }

private:
    static constexpr ChannelId kChannel{1};

    void take_input(ByteView input) override {
        input_ += input;
        for (std::size_t end = 0; !ended_ && (end = input_.find('\n')) != Bytes::npos;) {
            on_line(input_.substr(0, end));
            input_.erase(0, end + 1);
        }
    }
    void take_effect(const LaneEffect& effect) override {
        std::visit([this](const auto& one) { apply(one); }, effect);
    }
    void take_deliveries(std::span<LaneEffect> deliveries) override {
        for (const LaneEffect& one : deliveries)
            say("message " + Bytes(std::get<Deliver>(one).message->body()));
    }
    void flush() override {}
    void on_deadline() override { end("timeout"); }
    void on_disconnect() override { end(""); }
    bool accepts_input() const override { return !ended_; }
    bool has_unacked() const override { return false; }
    bool has_ended() const override { return ended_; }

    void on_line(const Bytes& line) {
        std::istringstream words(line);
        Bytes verb;
        Bytes first;
        Bytes second;
        words >> verb >> first >> second;
        if (verb == "login" && !context_.core.is_known()) {
            context_.log_in(
                {.user = first, .password = second, .mechanism = "PLAIN", .protocol = "LINE 1"});
        } else if (verb == "send" && context_.core.is_open()) {
            const MessageParts message{"", "lines", ByteView("\0\0", 2), first.size()};
            context_.core.publish(
                kChannel, 0, MessageBuilder::build(context_.pool, message, first));
        } else {
            end("unexpected " + verb);
        }
    }

    void apply(const LoginDecided& login) {
        login.accepted ? context_.open_vhost({"/"}) : end("refused");
    }
    void apply(const VhostOpened& /*opened*/) {
        context_.core.open_channel(kChannel);
        context_.core.perform(kChannel, amqp::QueueDeclare{.queue = "lines"});
        context_.core.consume(
            kChannel, 1, {.queue = "lines", .consumer_tag = "line", .no_ack = true});
    }
    void apply(const Reply& reply) {
        if (std::holds_alternative<amqp::BasicConsumeOk>(*reply.method))
            say("welcome " + context_.core.user() + " at " + context_.peer.address);
    }
    void apply(const Blocked& blocked) { say(blocked.reason.empty() ? "unblocked" : "blocked"); }
    void apply(const ChannelFailed& failed) { end(failed.error->text); }
    void apply(const SessionFailed& failed) { end(failed.error->text); }
    template <class Effect>
    void apply(const Effect& /*effect*/) {}

    void say(const Bytes& line) { context_.answer(line + '\n'); }
    void end(const Bytes& reason) {
        if (!std::exchange(ended_, true)) say("error " + reason);
        context_.deadline.reset();
    }

    SocketContext context_;
    Bytes input_;
    bool ended_ = false;
};

}  // namespace lvt::broker
