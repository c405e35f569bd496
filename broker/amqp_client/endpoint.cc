#include "broker/amqp_client/endpoint.h"

#include "broker/amqp_client/handshake.h"
#include "broker/amqp_client/outbound_socket.h"
#include "protocol/amqp/command_assembler.h"
#include "protocol/amqp/frame_decoder.h"
#include "protocol/amqp/method_frame.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <map>

namespace lvt::broker {

namespace {

/// This is RabbitMQ's highest max_message_size.
constexpr std::uint64_t kCarriedBodyMax = 512 * 1024 * 1024;
constexpr Milliseconds kEndpointTick{500};
constexpr Milliseconds kReplyTimeout{60'000};
constexpr Milliseconds kBackgroundCloseTimeout{3000};

bool has_no_wait(const amqp::Method& method) {
    const auto of = [](const auto& one) {
        if constexpr (requires { one.no_wait; }) return bool{one.no_wait};
        return false;
    };
    return std::visit(of, method);
}

}  // namespace

/// The pending waits of its socket keep it alive after the AmqpEndpoint, until it has closed.
class AmqpEndpoint::Connection final : public OutboundSocket {
public:
    Connection(EndpointContext& context, LinkUri uri, Bytes name, Events events)
        : OutboundSocket(context),
          uri_(std::move(uri)),
          name_(std::move(name)),
          events_(std::move(events)),
          timer_(context.loop, [this] { on_tick(); }) {}

    void begin() {
        output().append(amqp::kProtocolHeader);
        received_at_ = sent_at_ = waiting_since_ = now();
        arm();
    }

    void dial() {
        if (!uri_.local) return connect(uri_.url);
        Result<OwnedFd> socket = context().connect_local(!uri_.has_password);
        if (socket.has_error()) return break_later(socket.error().message);
        adopt(std::move(*socket));
    }

    void call(std::uint16_t number, const amqp::Method& method, OnReply on_reply) {
        Channel& channel = opened(number);
        write(number, method);
        if (pending_calls_++ == 0) waiting_since_ = now();
        // In the variant, each method is followed by its reply.
        channel.calls.push_back({method.index() + 1, std::move(on_reply)});
    }

    void call_all(
        std::uint16_t number, const std::shared_ptr<std::vector<amqp::Method>>& methods,
        std::size_t next, const Done& done) {
        for (; next + 1 < methods->size() && has_no_wait((*methods)[next]); ++next)
            send(number, (*methods)[next]);
        call(number, (*methods)[next], [this, number, methods, next, done](const Reply& reply) {
            if (reply.has_value() && next + 1 < methods->size())
                return call_all(number, methods, next + 1, done);
            if (reply.has_value()) return done(nullptr);
            const EndpointError error = reply.error();
            done(&error);
        });
    }

    void post_success(Done done) {
        context().loop.post([this, self = shared_from_this(), done = std::move(done)] {
            if (phase_ == Phase::open) done(nullptr);
        });
    }

    void send(std::uint16_t number, const amqp::Method& method) {
        opened(number);
        write(number, method);
    }

    void publish(std::uint16_t number, const MessageContent& message, bool mandatory) {
        amqp::BasicPublish method;
        method.exchange = message.exchange;
        method.routing_key = message.routing_key;
        method.mandatory = mandatory;
        send(number, std::move(method));
        amqp::encode_header_frame(output(), number, message.body.size(), message.properties);
        const std::size_t part = frame_max_ - amqp::kFrameOverheadBytes;
        ByteView rest = message.body;
        for (; rest.size() > part; rest.remove_prefix(part)) {
            amqp::encode_body_frames(output(), number, rest.substr(0, part), frame_max_);
            split_output();
        }
        amqp::encode_body_frames(output(), number, rest, frame_max_);
    }

    void listen(std::uint16_t number, ChannelEvents events) {
        Channel& channel = channels_[number];
        channel.events = std::make_shared<ChannelEvents>(std::move(events));
        if (channel.has_large_body) discard_body(channel);
    }

    void pause(bool paused) {
        pause_wanted_ = paused;
        pause_reading(paused || undecided_ || !unread_.empty());
    }

    void continue_body(bool keep) {
        Channel* const channel = std::exchange(undecided_, nullptr);
        if (!channel) return;
        channel->discards_body = !keep;
        if (keep) channel->message.body.reserve(undecided_bytes_);
        if (unread_.empty()) return pause(pause_wanted_);
        context().loop.post([this, self = shared_from_this()] {
            if (!undecided_ && !unread_.empty()) on_input(std::exchange(unread_, {}));
            pause(pause_wanted_);
        });
    }

    void close(Done done) {
        if (phase_ != Phase::open) return;
        closed_ = std::move(done);
        phase_ = Phase::closing;
        waiting_since_ = now();
        write(0, amqp::ConnectionClose{200, "done", 0, 0});
        for (auto& [number, channel] : channels_)
            if (channel.has_large_body) discard_body(channel);
        pause(false);
    }

    void abandon() {
        close(nullptr);
        events_ = {};
        closed_ = nullptr;
        for (auto& [number, channel] : channels_) {
            channel.calls.clear();
            channel.events.reset();
        }
        if (phase_ != Phase::closing || !is_connected()) return end();
        waiting_since_ = now() - kReplyTimeout + kBackgroundCloseTimeout;
        counted_ = context().closing;
        ++*counted_;
    }

    std::uint32_t frame_max() const { return frame_max_; }

    std::uint16_t channel_max = 0;
    Bytes blocked_reason;
    amqp::Table server_properties;

private:
    enum class Phase : std::uint8_t { opening, open, closing, ended };
    struct Call {
        std::size_t reply_index = 0;
        OnReply on_reply;
    };
    struct Channel {
        bool open = false;
        amqp::CommandAssembler assembler;
        CarriedMessage message;
        /// The message is a delivery that on_large_body has announced.
        bool has_large_body = false;
        bool discards_body = false;
        std::deque<Call> calls;
        /// It is shared, because an event may replace the events.
        std::shared_ptr<ChannelEvents> events;
    };

    Milliseconds now() const { return context().clock.now().monotonic; }
    void arm() { timer_.arm_at_latest(now() + kEndpointTick, now()); }

    void write(std::uint16_t number, const amqp::Method& method) {
        if (const char* const field = amqp::long_field(method)) {
            return break_later(
                fmt::format(
                    "the {} of {} has more than 255 bytes", field, amqp::method_name(method)));
        }
        amqp::encode_method_frame(output(), number, method);
    }

    Channel& opened(std::uint16_t number) {
        Channel& channel = channels_[number];
        if (!std::exchange(channel.open, true)) write(number, amqp::ChannelOpen{});
        return channel;
    }

    template <class Event, class... Arguments>
    void notify(const Channel& channel, Event ChannelEvents::* event, Arguments&&... arguments) {
        const std::shared_ptr<ChannelEvents> events = channel.events;
        if (phase_ == Phase::open && events && (*events).*event)
            ((*events).*event)(std::forward<Arguments>(arguments)...);
    }

    void on_tick() {
        const auto self = shared_from_this();
        const Milliseconds time = now();
        free_output();
        if (is_paused()) received_at_ = waiting_since_ = time;
        const Milliseconds timeout =
            phase_ == Phase::opening ? Milliseconds(uri_.url.connection_timeout_ms) : kReplyTimeout;
        if ((phase_ != Phase::open || pending_calls_ > 0) && time - waiting_since_ > timeout)
            return on_broken("the server does not answer");
        if (heartbeat_.count() > 0 && time - received_at_ > 2 * heartbeat_ + kEndpointTick)
            return on_broken("the server has missed its heartbeats");
        if (heartbeat_.count() > 0 && time - sent_at_ >= heartbeat_ / 2 && unsent_bytes() == 0)
            output().append("\x08\0\0\0\0\0\0\xCE", amqp::kFrameOverheadBytes);
        if (phase_ != Phase::ended) arm();
    }

    void on_written() override {
        sent_at_ = now();
        end_turn();
    }

    void end_turn() {
        // No entry is ever erased, so the iterator stays valid.
        for (const auto& [number, channel] : channels_)
            notify(channel, &ChannelEvents::on_turn_end);
    }

    void on_input(ByteView input) override {
        received_at_ = now();
        if (!greeted_ && input.starts_with("AMQP")) return on_broken("the server lacks AMQP 0-9-1");
        while (phase_ != Phase::ended) {
            if (undecided_) {
                unread_ = input;
                pause_reading(true);
                return end_turn();
            }
            const auto frame = decoder_.next(input);
            if (frame.has_error())
                return on_broken(greeted_ ? frame.error().text : "the server does not speak AMQP");
            if (!*frame) return end_turn();
            if ((*frame)->type != amqp::FrameType::heartbeat) on_frame(**frame);
        }
    }

    void on_frame(const amqp::Frame& frame) {
        // On a slow link, a reply may wait long behind deliveries.
        if (phase_ != Phase::opening && !counted_) waiting_since_ = received_at_;
        const auto found = channels_.find(frame.channel);
        if (frame.channel != 0 && found == channels_.end())
            return on_broken("the server uses a channel that is not open");
        Channel& channel = frame.channel == 0 ? control_ : found->second;
        const auto step = channel.assembler.next(frame);
        if (step.has_error()) return on_broken(step.error().text);
        if (step->kind == amqp::AssemblyStep::Kind::content_header) {
            if (step->body_size > kCarriedBodyMax) return on_broken("a message is too large");
            channel.message = {{.properties = Bytes(step->properties.bytes())}};
            begin_body(channel, step->body_size);
        }
        if (!channel.discards_body) channel.message.body.append(step->body);
        if (!step->complete) return;
        channel.has_large_body = false;
        if (std::exchange(channel.discards_body, false)) return;
        if (frame.channel == 0) return on_connection_method(channel.assembler.method());
        on_method(frame.channel, channel, channel.assembler.method());
    }

    void begin_body(Channel& channel, std::uint64_t size) {
        if (size <= kClientFrameMax ||
            !std::holds_alternative<amqp::BasicDeliver>(channel.assembler.method()))
            return channel.message.body.reserve(size);
        channel.has_large_body = true;
        undecided_ = &channel;
        undecided_bytes_ = size;
        const bool is_wanted = phase_ == Phase::open && channel.events;
        if (is_wanted && channel.events->on_large_body)
            return notify(channel, &ChannelEvents::on_large_body, size);
        continue_body(is_wanted && channel.events->on_delivery);
    }

    void discard_body(Channel& channel) {
        if (undecided_ == &channel) continue_body(false);
        channel.discards_body = true;
        Bytes().swap(channel.message.body);
    }

    void on_connection_method(const amqp::Method& method) {
        if (const auto* const start = std::get_if<amqp::ConnectionStart>(&method)) {
            greeted_ = true;
            server_properties = start->server_properties;
            write(0, login_of(uri_, name_, true));
        } else if (const auto* const offer = std::get_if<amqp::ConnectionTune>(&method)) {
            tune(*offer);
        } else if (std::holds_alternative<amqp::ConnectionOpenOk>(method)) {
            if (phase_ != Phase::opening) return;
            phase_ = Phase::open;
            if (const auto on_open = std::move(events_.on_open)) on_open();
        } else if (const auto* const close = std::get_if<amqp::ConnectionClose>(&method)) {
            const EndpointError error{close->reply_code, close->reply_text, true};
            write(0, amqp::ConnectionCloseOk{});
            phase_ = Phase::ended;
            // The socket is closed after the reply has been written.
            context().loop.post([this, self = shared_from_this(), error] { report_end(&error); });
        } else if (std::holds_alternative<amqp::ConnectionCloseOk>(method)) {
            if (phase_ == Phase::closing) report_end(nullptr);
        } else if (const auto* const blocked = std::get_if<amqp::ConnectionBlocked>(&method)) {
            blocked_reason = blocked->reason.empty() ? "an alarm" : blocked->reason;
        } else if (std::holds_alternative<amqp::ConnectionUnblocked>(method)) {
            blocked_reason.clear();
        }
    }

    void tune(const amqp::ConnectionTune& offer) {
        const amqp::ConnectionTuneOk tuning = tuning_of(uri_, offer);
        channel_max = tuning.channel_max;
        frame_max_ = tuning.frame_max;
        heartbeat_ = std::chrono::seconds(tuning.heartbeat);
        write(0, tuning);
        write(0, amqp::ConnectionOpen{.virtual_host = uri_.url.virtual_host});
    }

    void on_method(std::uint16_t number, Channel& channel, amqp::Method& method) {
        CarriedMessage& message = channel.message;
        if (auto* const delivery = std::get_if<amqp::BasicDeliver>(&method)) {
            deliver(channel, *delivery);
        } else if (auto* const got = std::get_if<amqp::BasicGetOk>(&method)) {
            deliver(channel, *got);
            on_reply(channel, method);
        } else if (const auto* const ack = std::get_if<amqp::BasicAck>(&method)) {
            notify(channel, &ChannelEvents::on_confirm, ack->delivery_tag, ack->multiple, true);
        } else if (const auto* const nack = std::get_if<amqp::BasicNack>(&method)) {
            notify(channel, &ChannelEvents::on_confirm, nack->delivery_tag, nack->multiple, false);
        } else if (auto* const returned = std::get_if<amqp::BasicReturn>(&method)) {
            message.exchange = std::move(returned->exchange);
            message.routing_key = std::move(returned->routing_key);
            notify(channel, &ChannelEvents::on_return, std::move(message));
        } else if (std::holds_alternative<amqp::BasicCancel>(method)) {
            notify(channel, &ChannelEvents::on_cancel);
        } else if (const auto* const close = std::get_if<amqp::ChannelClose>(&method)) {
            on_channel_closed(number, channel, {close->reply_code, close->reply_text, false});
        } else {
            on_reply(channel, method);
        }
    }

    void deliver(Channel& channel, auto& method) {
        CarriedMessage& message = channel.message;
        message.exchange = std::move(method.exchange);
        message.routing_key = std::move(method.routing_key);
        message.redelivered = method.redelivered;
        notify(channel, &ChannelEvents::on_delivery, method.delivery_tag, std::move(message));
    }

    void on_reply(Channel& channel, const amqp::Method& method) {
        // basic.get has two replies, and get-empty follows get-ok in the variant.
        const auto index = method.index() - std::holds_alternative<amqp::BasicGetEmpty>(method);
        const auto call = std::ranges::find(channel.calls, index, &Call::reply_index);
        if (call == channel.calls.end()) return;
        const OnReply done = std::move(call->on_reply);
        channel.calls.erase(call);
        --pending_calls_;
        waiting_since_ = now();
        if (std::holds_alternative<amqp::ChannelCloseOk>(method)) {
            pending_calls_ -= std::exchange(channel.calls, {}).size();
            channel.open = false;
            channel.events.reset();
        }
        if (done && phase_ == Phase::open) done(method);
    }

    void on_channel_closed(std::uint16_t number, Channel& channel, const EndpointError& error) {
        if (phase_ != Phase::open) return;
        write(number, amqp::ChannelCloseOk{});
        const Channel closed = std::exchange(channel, {});
        pending_calls_ -= closed.calls.size();
        notify(closed, &ChannelEvents::on_closed, error);
        for (const Call& call : closed.calls)
            if (call.on_reply && phase_ == Phase::open) call.on_reply(error);
    }

    void on_broken(std::string reason) override {
        const EndpointError error{0, std::move(reason), true};
        if (phase_ != Phase::ended) report_end(&error);
    }

    void report_end(const EndpointError* error) {
        end();
        const Events events = std::exchange(events_, {});
        if (const Done done = std::exchange(closed_, nullptr)) return done(error);
        if (error && events.on_failed) events.on_failed(*error);
    }

    void end() {
        phase_ = Phase::ended;
        close_socket();
        if (const auto counted = std::exchange(counted_, nullptr)) --*counted;
    }

    const LinkUri uri_;
    const Bytes name_;
    Events events_;
    Done closed_;
    LoopTimer timer_;
    Phase phase_ = Phase::opening;
    bool greeted_ = false;
    /// Brokers send a header frame whole, even if it exceeds the negotiated size.
    amqp::FrameDecoder decoder_{8 * kClientFrameMax};
    Channel control_;
    std::map<std::uint16_t, Channel> channels_;
    /// This channel's large body waits for continue_body().
    Channel* undecided_ = nullptr;
    std::uint64_t undecided_bytes_ = 0;
    /// This input came behind that body's header.
    Bytes unread_;
    bool pause_wanted_ = false;
    std::uint32_t frame_max_ = kClientFrameMax;
    std::size_t pending_calls_ = 0;
    Milliseconds heartbeat_{0};
    Milliseconds received_at_{0};
    Milliseconds sent_at_{0};
    Milliseconds waiting_since_{0};
    std::shared_ptr<std::size_t> counted_;
};

AmqpEndpoint::AmqpEndpoint(EndpointContext& context, const LinkUri& uri, Bytes name, Events events)
    : connection_(std::make_shared<Connection>(context, uri, std::move(name), std::move(events))) {
    connection_->begin();
    connection_->dial();
}

AmqpEndpoint::AmqpEndpoint(
    EndpointContext& context, OwnedFd socket, const AmqpUrl& url, Bytes name, Events events) {
    LinkUri uri;
    uri.url = url;
    connection_ = std::make_shared<Connection>(context, uri, std::move(name), std::move(events));
    connection_->begin();
    connection_->adopt(std::move(socket));
}

AmqpEndpoint::~AmqpEndpoint() { connection_->abandon(); }

void AmqpEndpoint::call(std::uint16_t channel, const amqp::Method& method, OnReply on_reply) {
    connection_->call(channel, method, std::move(on_reply));
}

void AmqpEndpoint::call_all(std::uint16_t channel, std::vector<amqp::Method> methods, Done done) {
    if (methods.empty()) return connection_->post_success(std::move(done));
    connection_->call_all(
        channel, std::make_shared<std::vector<amqp::Method>>(std::move(methods)), 0, done);
}

void AmqpEndpoint::send(std::uint16_t channel, const amqp::Method& method) {
    connection_->send(channel, method);
}

void AmqpEndpoint::publish(std::uint16_t channel, const MessageContent& message, bool mandatory) {
    connection_->publish(channel, message, mandatory);
}

void AmqpEndpoint::listen(std::uint16_t channel, ChannelEvents events) {
    connection_->listen(channel, std::move(events));
}

void AmqpEndpoint::close(Done done) { connection_->close(std::move(done)); }

void AmqpEndpoint::pause_reading(bool paused) { connection_->pause(paused); }

void AmqpEndpoint::continue_body(bool keep) { connection_->continue_body(keep); }

std::size_t AmqpEndpoint::unsent_bytes() const { return connection_->unsent_bytes(); }

std::size_t AmqpEndpoint::output_memory() const { return connection_->output_memory(); }

std::uint16_t AmqpEndpoint::channel_max() const { return connection_->channel_max; }

std::uint32_t AmqpEndpoint::frame_max() const { return connection_->frame_max(); }

const Bytes& AmqpEndpoint::blocked_reason() const { return connection_->blocked_reason; }

const amqp::Table& AmqpEndpoint::server_properties() const {
    return connection_->server_properties;
}

}  // namespace lvt::broker
