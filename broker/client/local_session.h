// LocalSession: the connection of a client inside the process. Its lane drives it like any other
// session, but it turns calls into the core's commands, and effects into events, without frames.
#pragma once

#include "broker/client/transport.h"
#include "broker/net/lanes/connection_driver.h"
#include "broker/session/core_client.h"

#include <map>

namespace lvt::api {

struct LocalAccount {
    /// The broker lists the connection under this name.
    Bytes name;
    Bytes vhost;
    Bytes user;
    /// Without a password, the user logs in as with a certificate.
    std::optional<Bytes> password;
};

class LocalSession;

/// Connects a client with its session. Either may end first, and then clears its pointer.
struct LocalLink {
    TransportEvents* events = nullptr;
    LocalSession* session = nullptr;
};

/// Only the lane's thread uses it.
class LocalSession final : public broker::ProtocolSession {
public:
    LocalSession(
        const broker::SessionParts& parts, const broker::LaneContext& lane, LocalAccount account,
        std::shared_ptr<LocalLink> link);
    ~LocalSession() override { link_->session = nullptr; }

    // These members implement Transport.
    std::uint16_t channel_max() const;
    bool can_publish();
    ByteView blocked_reason() const { return core_.blocked_reason(); }
    Result<void> check(const Outgoing& message) const;
    void call(std::uint16_t number, amqp::Method method);
    void await_attempt(std::uint16_t number);
    void publish(std::uint16_t number, const Outgoing& message);
    void settle(std::uint16_t number, std::uint64_t tag, Verdict verdict, Milliseconds delay);
    bool withdraw(std::uint16_t number, std::optional<std::uint64_t> first_tag);
    void close_channel(std::uint16_t number);
    void close();

    std::size_t on_effects(std::span<broker::LaneEffect> effects, Time now) override;
    void end_of_turn(Time) override { core_.end_of_turn(); }
    void on_socket_closed(Time now) override;
    bool done() const override { return !core_.is_known(); }
    void close_with(broker::ChannelId id, const amqp::AmqpError& error) override;
    void cancel_consumer(broker::ChannelId id, const Bytes& tag) override;
    bool skip_delivery(const broker::Deliver& delivery) override;
    bool is_closing_by_client() const override { return !core_.is_active() && link_->events; }

    // There are no bytes and no timers.
    void on_bytes(ByteView, Time) override {}
    void on_timer(Time) override {}
    const broker::OutputBuffer& output_buffer() const override { return no_output_; }
    bool has_more_output() const override { return false; }
    void consume_output(std::size_t, Time) override {}
    bool wants_read() override { return false; }
    std::optional<Milliseconds> next_deadline() const override { return std::nullopt; }
    bool has_partial_input() const override { return false; }

private:
    /// A delivery's tag is its index plus one.
    struct ChannelState {
        /// It is 0 for basic.get.
        broker::ConsumerSlot slot = 0;
        broker::DeliveryIndex delivered = 0;
        bool is_consuming = false;
        /// The program gets nothing beyond `delivered`, so the core takes the rest back.
        bool is_withdrawn = false;
        /// The test kit has sent this many cancels that await their reply.
        unsigned injected_cancels = 0;
        bool is_confirming = false;
        std::uint64_t published = 0;
        /// This is reported when the core has closed the channel.
        std::optional<Error> failure;
    };

    ChannelState* opened(std::uint16_t number);
    /// Returns null unless the client still listens to the channel.
    ChannelState* listening(broker::ChannelId id);
    void cancel(broker::ChannelId id, ChannelState& channel, const Bytes& tag);
    void fail(Error error);

    void apply(broker::Deliver& delivery);
    void apply(broker::GotMessage& got);
    void apply(const broker::Confirm& confirm);
    void apply(const broker::Reply& reply);
    void apply(const broker::ReturnMessage& returned);
    void apply(const broker::ChannelFailed& failed);
    void apply(const broker::ChannelClosed& closed);
    void apply(const broker::ConsumerCancelled& cancelled);
    void apply(const broker::LoginDecided& decided);
    void apply(const broker::VhostOpened& opened);
    void apply(const broker::SessionFailed& failed);
    void apply(const broker::SessionClosed& closed);
    void apply(const broker::Throttle& throttle);
    template <class Effect>
    void apply(const Effect& /*effect*/) {}

    broker::CoreClient core_;
    const broker::SessionOptions& options_;
    broker::MessagePool& pool_;
    LogSink& log_;
    const broker::LaneContext& lane_;
    LocalAccount account_;
    const std::shared_ptr<LocalLink> link_;
    const broker::OutputBuffer no_output_;
    std::map<std::uint16_t, ChannelState> channels_;
    /// The bytes that were published since the client last gave way to the lane's other work.
    std::size_t burst_bytes_ = 0;
    bool is_resting_ = false;
};

}  // namespace lvt::api
