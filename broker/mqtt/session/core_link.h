// CoreLink sends a session's commands to the core, and calls a function for each reply.
#pragma once

#include "broker/session/core_client.h"

#include <functional>
#include <map>

namespace lvt::broker::mqtt {

/// An error closes its channel, so each kind of work has its own. It is opened on first use.
inline constexpr ChannelId kPublishChannel{1};
inline constexpr ChannelId kTopologyChannel{2};
/// It has the consumers, and writes the state of a session together with their acks.
inline constexpr ChannelId kConsumeChannel{3};
/// It checks the permission for a will when the connection ends.
inline constexpr ChannelId kWillChannel{4};
/// It deletes the queue of an abandoned group. That can wait for another node, and a change of
/// subscriptions behind it could then reach the queues of the client's next connection.
inline constexpr ChannelId kGroupChannel{5};

class CoreLink {
public:
    /// The argument is null after a success.
    using Done = std::function<void(const amqp::AmqpError*)>;

    /// `core` must outlive the link.
    explicit CoreLink(CoreClient& core) : core_(core) {}

    /// Opens the channel if necessary, and submits a command that has no reply.
    void submit(ChannelId channel, LaneCommand command) {
        open(channel);
        core_.submit(std::move(command));
    }
    /// Submits a command that has a reply. `done` may be null.
    void request(ChannelId channel, LaneCommand command, Done done);
    void perform(amqp::Method method, Done done, ChannelId channel = kTopologyChannel);
    /// Asks whether the user may publish there, and publishes nothing.
    void may_publish(
        ByteView exchange, ByteView key, Done done, ChannelId channel = kTopologyChannel);
    /// Asks whether the user may bind with this key, and binds nothing.
    void may_read(ByteView exchange, ByteView key, Done done);
    // These send the core's commands with the same names.
    void bind_all(BindingKeys bindings, Done done);
    void join_group(Bytes queue);
    void leave_group(Bytes queue, Done done);
    void delete_leftover(Bytes queue, Done done);
    void acknowledge(ConsumerSlot slot, DeliveryIndex index) {
        core_.settle(kConsumeChannel, {slot, index, 1}, Outcome::ack);
    }
    /// Writes to a table on kConsumeChannel. `done` learns whether the entry is stored.
    void store(MessagePtr entry, std::function<void(bool)> done);
    /// `done` learns whether all earlier acknowledgements are durable.
    void confirm_acks(std::function<void(bool)> done);
    /// Returns the number of ready messages in the last queue.declare-ok.
    std::uint32_t declared_messages() const { return declared_messages_; }

    /// Closes the channels whose memory an idle client should not hold.
    void close_idle_channels() {
        if (!requests_.empty()) return;
        if (core_.is_open(kGroupChannel)) core_.close_channel(kGroupChannel);
        if (!core_.is_open(kTopologyChannel)) return;
        core_.close_channel(kTopologyChannel);
        requests_.shrink_to_fit();
    }

    /// Opens the channel for a check that the client has not asked for, so no limit may refuse it.
    void open_exempt(ChannelId channel) { open(channel, true); }
    /// From now on, limits apply only to the lasting channels, which publish and consume.
    void finish_handshake() { phase_ = Phase::running; }
    /// Exempts all further channels from limits, because a refusal would drop the will.
    void begin_close() { phase_ = Phase::closing; }

    void on_reply(const Reply& reply);
    /// Requires a confirm of kConsumeChannel.
    void on_confirm(const Confirm& confirm);
    /// Forgets a failed channel. Returns the function of its first request, or null.
    [[nodiscard]] Done on_failure(ChannelId channel);

private:
    enum class Phase : std::uint8_t { handshake, running, closing };
    struct Request {
        ChannelId channel;
        Done done;
    };

    void open(ChannelId channel, bool is_exempt = false) {
        if (core_.is_open(channel)) return;
        const bool lasts = channel == kPublishChannel || channel == kConsumeChannel;
        is_exempt |= phase_ == Phase::closing || (phase_ == Phase::running && !lasts);
        core_.open_channel(channel, false, is_exempt);
        if (channel != kTopologyChannel) core_.perform(channel, amqp::ConfirmSelect{true});
    }
    Done take_request(ChannelId channel);

    CoreClient& core_;
    std::vector<Request> requests_;
    std::uint32_t declared_messages_ = 0;
    Phase phase_ = Phase::handshake;
    std::uint64_t last_seqno_ = 0;
    std::map<std::uint64_t, std::function<void(bool)>> stores_;
};

}  // namespace lvt::broker::mqtt
