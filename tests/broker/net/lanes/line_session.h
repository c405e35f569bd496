// LineSession: the smallest protocol that a lane can drive. Each command is one line:
//
//   login USER PASSWORD   opens "/" and the queue "lines", and answers "welcome USER at ADDRESS"
//   send TEXT             publishes to that queue, which comes back as "message TEXT"
#pragma once

#include "broker/session/protocol_session.h"

#include <sstream>

namespace lvt::broker {

class LineSession final : public ProtocolSession {
public:
    explicit LineSession(SessionParts parts)
        : parts_(std::move(parts)),
          deadline_(parts_.now.monotonic + parts_.options.handshake_timeout) {}

    void on_bytes(ByteView input, Time /*now*/) override {
        input_ += input;
        for (std::size_t end = 0; !ended_ && (end = input_.find('\n')) != Bytes::npos;) {
            on_line(input_.substr(0, end));
            input_.erase(0, end + 1);
        }
    }
    std::size_t on_effects(std::span<LaneEffect> effects, Time /*now*/) override {
        std::visit([this](const auto& effect) { apply(effect); }, effects.front());
        return 1;
    }
    void end_of_turn(Time /*now*/) override {}
    void on_timer(Time /*now*/) override { end("timeout"); }
    void on_socket_closed(Time /*now*/) override { end(""); }

    const OutputBuffer& output_buffer() const override { return output_; }
    bool has_more_output() const override { return false; }
    void consume_output(std::size_t size, Time /*now*/) override { output_.consume(size); }
    bool wants_read() override { return !ended_ && !throttled_; }
    bool done() const override { return ended_ && !in_core_; }
    std::optional<Milliseconds> next_deadline() const override { return deadline_; }

    void close_with(ChannelId /*channel*/, const amqp::AmqpError& error) override {
        end(error.text);
    }
    void cancel_consumer(ChannelId /*channel*/, const Bytes& /*tag*/) override { end("cancelled"); }
    bool skip_delivery(const Deliver& /*delivery*/) override { return true; }
    bool is_closing_by_client() const override { return false; }
    bool has_partial_input() const override { return !input_.empty(); }

private:
    static constexpr ChannelId kChannel{1};

    void on_line(const Bytes& line) {
        std::istringstream words(line);
        Bytes verb;
        Bytes first;
        Bytes second;
        words >> verb >> first >> second;
        if (verb == "login" && !in_core_) {
            LoginRequest login{first, second, "PLAIN", parts_.peer.address};
            login.loopback = parts_.peer.loopback;
            login.protocol = "LINE 1";
            submit(Login{parts_.id, std::move(login)});
            in_core_ = true;
        } else if (verb == "send" && !deadline_) {
            const MessageParts message{"", "lines", ByteView("\0\0", 2), first.size()};
            submit(Publish{
                parts_.id, kChannel, false, 0, MessageBuilder::build(parts_.pool, message, first)});
        } else {
            end("unexpected " + verb);
        }
    }

    void apply(const LoginDecided& login) {
        if (!login.accepted) return end("refused");
        user_ = *login.user;
        submit(OpenVhost{parts_.id, VhostRequest{"/"}});
    }
    void apply(const VhostOpened& /*opened*/) {
        parts_.peer.admission.reset();
        deadline_.reset();
        amqp::QueueDeclare declare;
        declare.queue = "lines";
        auto consume = std::make_unique<amqp::BasicConsume>();
        consume->queue = "lines";
        consume->consumer_tag = "line";
        consume->no_ack = true;
        submit(OpenChannel{parts_.id, kChannel});
        submit(Perform{parts_.id, kChannel, std::make_unique<amqp::Method>(declare)});
        submit(Consume{parts_.id, kChannel, 1, std::move(consume)});
    }
    void apply(const Reply& reply) {
        if (std::holds_alternative<amqp::BasicConsumeOk>(*reply.method))
            say("welcome " + user_ + " at " + parts_.peer.address);
    }
    void apply(const Deliver& deliver) {
        say("message " + Bytes(deliver.message->body()));
        submit(DeliveriesTaken{parts_.id, deliver.message->charge()});
    }
    void apply(const Throttle& throttle) { throttled_ = throttle.on; }
    void apply(const Blocked& blocked) { say(blocked.reason.empty() ? "unblocked" : "blocked"); }
    void apply(const ChannelFailed& failed) { end(failed.error->text); }
    void apply(const SessionFailed& failed) { end(failed.error->text); }
    void apply(const SessionClosed& /*closed*/) { in_core_ = false; }
    template <class Effect>
    void apply(const Effect& /*effect*/) {}

    void submit(LaneCommand command) { parts_.commands.push_back(std::move(command)); }
    void say(const Bytes& line) { output_.append(line + '\n'); }
    void end(const Bytes& reason) {
        if (std::exchange(ended_, true)) return;
        say("error " + reason);
        deadline_.reset();
        if (in_core_) submit(CloseSession{parts_.id, {}});
    }

    SessionParts parts_;
    /// It is the end of the handshake, and empty afterwards.
    std::optional<Milliseconds> deadline_;
    OutputBuffer output_;
    Bytes input_;
    Bytes user_;
    bool in_core_ = false;
    bool throttled_ = false;
    bool ended_ = false;
};

}  // namespace lvt::broker
