#include "broker/websocket/websocket_session.h"

#include "protocol/websocket/frames.h"
#include "protocol/websocket/upgrade.h"

#include <algorithm>
#include <atomic>
#include <utility>

namespace lvt::broker::websocket {

using namespace lvt::websocket;

namespace {

/// Browsers send all their cookies for the host with the upgrade.
constexpr std::size_t kUpgradeBytesMax = std::size_t{16} * 1024;
constexpr std::size_t kUnmaskedBytes = std::size_t{16} * 1024;
/// The inner session keeps its output while this much waits for the socket.
constexpr std::size_t kFramedBytesMax = std::size_t{64} * 1024;
/// A client gets this long to answer a close frame that has been sent.
constexpr Milliseconds kCloseAnswerTimeout{2'000};

/// All connections of a protocol share it.
struct Endpoint {
    Endpoint(WebSocketOptions given, MakeSession make)
        : options(std::move(given)), make_inner(std::move(make)) {}

    const WebSocketOptions options;
    const MakeSession make_inner;
    std::atomic<std::uint32_t> connections{0};
};

class WebSocketSession final : public ProtocolSession {
public:
    WebSocketSession(std::shared_ptr<Endpoint> endpoint, SessionParts parts)
        : endpoint_(std::move(endpoint)),
          close_timeout_(parts.options.close_timeout),
          reader_(endpoint_->options.accepts_text) {
        const Milliseconds timeout = parts.options.handshake_timeout;
        if (timeout > Milliseconds(0)) deadline_ = parts.now.monotonic + timeout;
        handshake_ = std::make_unique<Handshake>(Handshake{std::move(parts), {}});
    }
    ~WebSocketSession() override {
        if (inner_) --endpoint_->connections;
    }

    std::size_t reserve_input(std::size_t wanted) override {
        return inner_ && !is_closed_ ? inner_->reserve_input(wanted) : wanted;
    }
    void on_bytes(ByteView input, Time now) override {
        if (handshake_) read_upgrade(input, now);
        // NOLINTNEXTLINE(*-member-init): the reader writes the bytes that it returns.
        std::array<char, kUnmaskedBytes> scratch;
        while (!input.empty() && !postponed_close_ && (!is_closed_ || awaits_close_)) {
            using Kind = FrameReader::Step::Kind;
            const FrameReader::Step step = reader_.next(input, scratch);
            const bool is_last = step.kind == Kind::close || step.kind == Kind::error;
            if (awaits_close_) {
                awaits_close_ = !is_last;
                continue;
            }
            if (step.kind == Kind::data) inner_->on_bytes(step.payload, now);
            // RFC 6455 permits answering only the latest ping.
            if (step.kind == Kind::ping) pong_ = std::make_unique<Bytes>(step.payload);
            if (is_last) on_last_frame(step.code, now);
        }
    }
    std::size_t on_effects(std::span<LaneEffect> effects, Time now) override {
        return inner_ ? inner_->on_effects(effects, now) : 1;
    }
    void end_of_turn(Time now) override {
        if (!inner_) return;
        inner_->end_of_turn(now);
        if (is_closed_) return;
        if (postponed_close_ && !is_inner_busy()) return close(*postponed_close_, now);
        frame_output(now);
        if (!inner_->done() || !inner_->output_buffer().empty()) return;
        close(CloseCode::normal, now);
        awaits_close_ = true;
    }
    void on_timer(Time now) override {
        if (deadline_ && *deadline_ <= now.monotonic) return on_socket_closed(now);
        if (inner_) inner_->on_timer(now);
    }
    void on_socket_closed(Time now) override {
        end(now);
        awaits_close_ = false;
        output_.clear();
        deadline_.reset();
    }

    const OutputBuffer& output_buffer() const override { return output_; }
    bool has_more_output() const override {
        if (!inner_ || is_closed_) return false;
        return pong_ || !inner_->output_buffer().empty() || inner_->has_more_output();
    }
    void consume_output(std::size_t size, Time now) override {
        output_.consume(size);
        if (awaits_close_ && output_.empty()) deadline_ = now.monotonic + kCloseAnswerTimeout;
    }

    bool wants_read() override {
        return is_closed_ ? awaits_close_ : !inner_ || (!postponed_close_ && inner_->wants_read());
    }
    bool done() const override {
        return is_closed_ && !awaits_close_ && (!inner_ || inner_->done());
    }
    bool is_lingering() const override {
        if (!inner_ || awaits_close_) return true;
        return inner_->is_lingering() && inner_->output_buffer().empty();
    }
    std::optional<Milliseconds> next_deadline() const override {
        const auto inner = inner_ ? inner_->next_deadline() : std::nullopt;
        if (!inner || !deadline_) return inner ? inner : deadline_;
        return std::min(*inner, *deadline_);
    }

    void close_with(ChannelId channel, const amqp::AmqpError& error) override {
        if (inner_) return inner_->close_with(channel, error);
        if (!is_closed_) refuse(refuse_upgrade("503 Service Unavailable", error.text), {});
    }
    void cancel_consumer(ChannelId channel, const Bytes& tag) override {
        if (inner_) inner_->cancel_consumer(channel, tag);
    }
    bool skip_delivery(const Deliver& delivery) override {
        return inner_ && inner_->skip_delivery(delivery);
    }
    bool is_closing_by_client() const override { return inner_ && inner_->is_closing_by_client(); }
    bool has_partial_input() const override {
        if (!inner_ || is_closed_) return false;
        return !reader_.is_between_messages() || inner_->has_partial_input();
    }

private:
    struct Handshake {
        SessionParts parts;
        Bytes request;
    };

    /// Leaves in `input` what follows the request.
    void read_upgrade(ByteView& input, Time now) {
        constexpr ByteView kEnd = "\r\n\r\n";
        Bytes& request = handshake_->request;
        const std::size_t before = request.size();
        request.append(input.substr(0, kUpgradeBytesMax - before));
        const std::size_t end = request.find(kEnd, before - std::min(before, kEnd.size()));
        if (end != Bytes::npos) {
            request.resize(end + kEnd.size());
            input.remove_prefix(request.size() - before);
            return upgrade(answer_upgrade(request, endpoint_->options), now);
        }
        input = {};
        if (request.size() == kUpgradeBytesMax)
            refuse(refuse_upgrade("431 Request Header Fields Too Large", "too many headers"), now);
    }

    void upgrade(Upgrade answer, Time now) {
        if (!answer.refusal.empty()) return refuse(answer, now);
        if (++endpoint_->connections > endpoint_->options.connections_max.value_or(UINT32_MAX)) {
            --endpoint_->connections;
            return refuse(refuse_upgrade("503 Service Unavailable", "too many connections"), now);
        }
        output_.append(answer.response);
        // The parts keep their time, so the upgrade and the login share one timeout.
        SessionParts& parts = handshake_->parts;
        parts.peer.is_websocket = true;
        if (answer.is_remote && std::exchange(parts.peer.loopback, false))
            parts.log.log(
                LogLevel::info,
                "connection {}: it counts as remote, because a proxy has forwarded it or its "
                "Origin is not this host",
                parts.peer.address);
        parts.peer.authorization = std::move(answer.authorization);
        inner_ = endpoint_->make_inner(std::move(parts));
        handshake_.reset();
        deadline_.reset();
    }

    void refuse(const Upgrade& answer, Time now) {
        const SessionParts& parts = handshake_->parts;
        parts.log.log(LogLevel::info, "connection {}: {}", parts.peer.address, answer.refusal);
        output_.append(answer.response);
        end(now);
    }

    /// Moves output of the inner session into frames.
    void frame_output(Time now) {
        const OutputBuffer& source = inner_->output_buffer();
        while (output_.size() < kFramedBytesMax) {
            if (unframed_ == 0 && pong_) append_control(Opcode::pong, *std::exchange(pong_, {}));
            if (source.empty()) return;
            if (unframed_ == 0) begin_message(source);
            const ByteView part = source.view().substr(0, std::min(unframed_, kFramedBytesMax));
            output_.append(part);
            unframed_ -= part.size();
            inner_->consume_output(part.size(), now);
        }
    }

    void begin_message(const OutputBuffer& source) {
        const WebSocketOptions& options = endpoint_->options;
        unframed_ = options.message_size ? options.message_size(source.view())
                                         : std::min(source.size(), kFramedBytesMax);
        const bool is_text = options.sends_text && starts_with_text(source, unframed_);
        output_.append(frame_header(is_text ? Opcode::text : Opcode::binary, unframed_));
    }

    /// A browser closes the connection if a text message is not UTF-8.
    static bool starts_with_text(const OutputBuffer& source, std::size_t size) {
        std::array<ByteView, 4> pieces;
        Utf8Check check;
        for (const ByteView piece : std::span(pieces).first(source.gather(pieces))) {
            if (!check.add(piece.substr(0, size))) return false;
            size -= std::min(size, piece.size());
        }
        return size == 0 && check.is_complete();
    }

    void append_control(Opcode opcode, ByteView payload) {
        output_.append(frame_header(opcode, payload.size()));
        output_.append(payload);
    }

    bool is_inner_busy() { return !inner_->done() && !inner_->wants_read(); }

    /// Over TCP, a session learns of the end only when it reads again. It must be the same here,
    /// because it may hold input that it has not handled yet.
    void on_last_frame(CloseCode code, Time now) {
        if (!is_inner_busy()) return close(code, now);
        postponed_close_ = code;
    }

    void close(CloseCode code, Time now) {
        frame_output(now);
        const auto number = static_cast<std::uint16_t>(code);
        // A close frame cannot interrupt another frame.
        if (unframed_ == 0)
            append_control(
                Opcode::close, Bytes{static_cast<char>(number >> 8), static_cast<char>(number)});
        end(now);
    }

    /// The client gets the remaining output unless it stops reading.
    void end(Time now) {
        if (std::exchange(is_closed_, true)) return;
        handshake_.reset();
        if (!inner_) return;
        deadline_ = now.monotonic + close_timeout_;
        if (!inner_->done()) inner_->on_socket_closed(now);
    }

    const std::shared_ptr<Endpoint> endpoint_;
    const Milliseconds close_timeout_;
    /// It is null once the upgrade has been answered.
    std::unique_ptr<Handshake> handshake_;
    std::unique_ptr<ProtocolSession> inner_;
    FrameReader reader_;
    OutputBuffer output_;
    /// The current frame still lacks this many bytes of the inner session's output.
    std::size_t unframed_ = 0;
    std::unique_ptr<Bytes> pong_;
    std::optional<Milliseconds> deadline_;
    /// The client's last frame has arrived, and gets this answer when the inner session is ready.
    std::optional<CloseCode> postponed_close_;
    bool is_closed_ = false;
    /// The socket stays open for the client's close frame. Otherwise that frame would cause a
    /// reset, which a browser reports as an abnormal end.
    bool awaits_close_ = false;
};

}  // namespace
}  // namespace lvt::broker::websocket

namespace lvt::broker {

MakeSession over_websocket(WebSocketOptions options, MakeSession make_inner) {
    auto endpoint =
        std::make_shared<websocket::Endpoint>(std::move(options), std::move(make_inner));
    return [endpoint](SessionParts parts) -> std::unique_ptr<ProtocolSession> {
        return std::make_unique<websocket::WebSocketSession>(endpoint, std::move(parts));
    };
}

}  // namespace lvt::broker
