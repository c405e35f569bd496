// StompDriver plays the lane and the core for one STOMP session, with or without WebSocket.
#pragma once

#include "broker/stomp/session.h"
#include "broker/websocket/websocket_session.h"
#include "protocol/base/assert.h"
#include "tests/fuzz/pieces.h"

#include <set>

namespace lvt::broker {

inline constexpr ByteView kValidUpgrade =
    "GET /ws HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
    "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n";

class StompDriver {
public:
    explicit StompDriver(bool is_web) {
        config_.frame_bytes_max = 20'000;
        MakeSession make = [this](SessionParts parts) {
            return std::make_unique<stomp::Session>(std::move(parts), config_);
        };
        if (is_web)
            make = over_websocket(
                {.subprotocols = {"v12.stomp"},
                 .sends_text = true,
                 .message_size = stomp::first_frame_size},
                make);
        session_ = make({kId, options_, pool_, random_, log_, commands_, {"peer", true}, now_});
    }

    void feed(ByteView stream, std::uint8_t cut) {
        for_each_piece(stream, cut, [this](ByteView piece) {
            if (session_->wants_read()) session_->on_bytes(piece, now_);
            settle();
        });
    }

    /// Passes the input in one piece, and lets the core answer only after the delay.
    void feed_to_slow_core(ByteView input, Milliseconds delay) {
        session_->on_bytes(input, now_);
        now_.monotonic += delay;
        session_->on_timer(now_);
        settle();
    }

    /// Closes the socket, checks that the session ends, and returns all that it has sent.
    Bytes finish() {
        session_->on_socket_closed(now_);
        settle();
        ASSERT(session_->done());
        return sent_;
    }

    ByteView last_routing_key() const {
        return last_published_ ? ByteView(last_published_->routing_key()) : ByteView();
    }

private:
    static constexpr SessionId kId{1, 1};

    void settle() {
        const OutputBuffer& output = session_->output_buffer();
        do {
            session_->end_of_turn(now_);
            while (!output.empty()) {
                sent_ += output.view();
                session_->consume_output(output.view().size(), now_);
            }
            is_idle_ = commands_.empty();
            for (const LaneCommand& command : std::exchange(commands_, {}))
                std::visit([this](const auto& one) { answer(one); }, command);
        } while (!is_idle_ || session_->has_more_output());
    }

    template <class Command>
    void answer(const Command& /*command*/) {}
    void answer(const Login& login) { give(LoginDecided{kId, login.request->user == "guest"}); }
    void answer(const OpenVhost& /*open*/) { give(VhostOpened{kId}); }
    void answer(const CloseSession& /*close*/) { give(SessionClosed{kId}); }
    void answer(const Cancel& cancel) { reply(cancel.channel, amqp::BasicCancelOk{}); }

    void answer(const Perform& perform) {
        if (std::holds_alternative<amqp::QueueDeclare>(*perform.method))
            reply(perform.channel, amqp::QueueDeclareOk{"amq.gen-1"});
        else if (std::holds_alternative<amqp::TxCommit>(*perform.method))
            reply(perform.channel, amqp::TxCommitOk{});
        else
            reply(perform.channel, amqp::BasicQosOk{});
    }

    /// The routing key chooses the outcome.
    void answer(const Publish& publish) {
        const ByteView key = publish.message->routing_key();
        last_published_ = publish.message;
        if (key == "fail")
            return give(
                ChannelFailed{
                    kId, publish.channel, amqp::AmqpError{amqp::ReplyCode::not_found, "no"}});
        const bool is_deleted_once = key.starts_with("once");
        if (is_deleted_once && !returned_.emplace(key).second) {
            // The confirm of a repeat arrives only after the next return.
            late_confirms_.push_back(
                {kId, publish.channel, false, publish.publish_seqno, publish.publish_seqno});
            return;
        }
        if ((key == "deleted" || is_deleted_once) && publish.mandatory) {
            // The session repeats such a message until a timeout.
            now_.monotonic += Milliseconds(1'000);
            give(ReturnMessage{kId, publish.channel, amqp::ReplyCode::no_route, publish.message});
            for (const Confirm& confirm : std::exchange(late_confirms_, {}))
                if (confirm.first != 0) give(confirm);
        }
        if (const std::uint64_t number = publish.publish_seqno)
            give(Confirm{kId, publish.channel, key == "full", number, number});
    }

    /// A consumer gets the last published message three times.
    void answer(const Consume& consume) {
        reply(consume.channel, amqp::BasicConsumeOk{});
        const bool no_ack = consume.method->no_ack;
        for (DeliveryIndex i = 0; last_published_ && i < 3; ++i)
            give(
                Deliver{
                    kId,
                    consume.channel,
                    false,
                    no_ack,
                    consume.slot,
                    no_ack ? 0 : i,
                    last_published_});
    }

    void reply(ChannelId channel, amqp::Method method) {
        give(Reply{kId, channel, std::make_unique<amqp::Method>(std::move(method))});
    }
    void give(LaneEffect effect) { ASSERT(session_->on_effects({&effect, 1}, now_) == 1); }

    Time now_{Milliseconds(1'000), Milliseconds(1'000)};
    StompConfig config_;
    SessionOptions options_;
    MessagePool pool_;
    SeededRandom random_{1};
    NullLogSink log_;
    CommandBatch commands_;
    MessagePtr last_published_;
    std::set<Bytes> returned_;
    std::vector<Confirm> late_confirms_;
    std::unique_ptr<ProtocolSession> session_;
    Bytes sent_;
    bool is_idle_ = true;
};

/// Checks that a session's output consists of whole frames, which first_frame_size() finds.
inline void check_stomp_output(ByteView output) {
    stomp::FrameDecoder decoder;
    while (!output.empty()) {
        const std::size_t size = stomp::first_frame_size(output);
        ASSERT(size <= output.size());
        ByteView frame = output.substr(0, size);
        output.remove_prefix(size);
        const stomp::FrameDecoder::Rules rules{size, size};
        const auto head = decoder.next(frame, rules);
        // A MESSAGE has a few headers more than the largest SEND.
        if (head.has_error() && head.error().message == "Frame too large") return;
        ASSERT(head.has_value() && decoder.next(frame, rules).has_value() && frame == "\n");
        decoder.release();
    }
}

}  // namespace lvt::broker
