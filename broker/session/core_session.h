// CoreSession: a connection to the core from inside the process, on a lane without sockets.
//
// Effects arrive during a turn of the core, so nothing here calls the core. Commands are collected
// and submitted as a batch of their own.
#pragma once

#include "broker/session/core_client.h"

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

namespace lvt::broker {

/// Receives the effects of one channel. It may close and open channels in any of these calls.
class ChannelUser {
public:
    ChannelUser() = default;
    ChannelUser(const ChannelUser&) = delete;
    ChannelUser& operator=(const ChannelUser&) = delete;
    virtual ~ChannelUser() = default;

    virtual void on_deliver(Deliver& /*deliver*/) {}
    virtual void on_got(GotMessage& /*got*/) {}
    /// A mandatory publish has reached no queue.
    virtual void on_returned() {}
    virtual void on_reply(amqp::Method& /*method*/) {}
    virtual void on_confirm(const Confirm& /*confirm*/) {}
    /// The consumer's queue has been deleted.
    virtual void on_cancelled(ConsumerSlot /*slot*/) {}
    /// The channel is closed, and its unacknowledged messages have been requeued.
    virtual void on_failed(const amqp::AmqpError& error) = 0;
    /// All effects of the core's turn for this session have arrived.
    virtual void on_turn_end() {}
    /// Reports the deliveries that were never shown to a client (see SlotProgress).
    virtual void add_progress(std::vector<SlotProgress>& /*progress*/) {}
};

/// Says for whom a session acts.
struct LocalLogin {
    Bytes vhost;
    /// The session has this principal's permissions, or all permissions if it is the `owner`.
    Principal principal;
    bool owner = false;
    /// The log calls the session by this name.
    Bytes peer;
    ProtocolTraits traits = {};
};

class CoreSession {
public:
    using Submit = std::function<void(CommandBatch)>;

    /// `submit` passes commands to the lane, and must not call back before it returns. The session
    /// logs in when a channel is opened, and again after a failure. It then takes the lowest slot
    /// of the lane from `id` on that none of its earlier logins still occupies.
    CoreSession(Submit submit, LocalLogin login, SessionId id = {});

    /// Opens a channel, which keeps `user` alive until close() or on_failed().
    ChannelId open(std::shared_ptr<ChannelUser> user);
    /// `user` must outlive the channel.
    ChannelId open(ChannelUser& user) { return open({std::shared_ptr<void>(), &user}); }
    void close(ChannelId channel, std::vector<SlotProgress> progress = {});

    void perform(ChannelId channel, amqp::Method method) {
        core_.perform(channel, std::move(method));
    }
    void publish(
        ChannelId channel, std::uint64_t seqno, MessagePtr message, bool mandatory = false) {
        core_.publish(channel, seqno, std::move(message), mandatory);
    }
    /// See PublishRefused.
    void refuse_publish(ChannelId channel, RoutingTarget target, amqp::AmqpError error) {
        core_.submit(PublishRefused{id(), channel, std::move(target), std::move(error)});
    }
    /// See PublishOnce.
    void publish_once(ChannelId channel, std::uint64_t seqno, DeduplicatedSend send);
    void consume(ChannelId channel, ConsumerSlot slot, const Bytes& queue);
    /// Deliveries from `encoded` on are requeued as if they had never been sent. Without `encoded`,
    /// the consumer first gets all that the queue has for it. The reply is basic.cancel-ok.
    void cancel(ChannelId channel, ConsumerSlot slot, std::optional<DeliveryIndex> encoded);
    void settle(ChannelId channel, ConsumerSlot slot, DeliveryIndex index, Outcome outcome) {
        core_.settle(channel, {slot, index, 1}, outcome);
    }
    /// The reply is on_confirm() with `number`, once the leases are durable.
    void lease(ChannelId channel, std::uint64_t number, std::vector<LeasedMessage> messages);
    /// See AwaitDurable.
    void await_durable(ChannelId channel, std::uint64_t number) {
        core_.submit(AwaitDurable{id(), channel, number});
    }
    /// Delivers the messages that clients have held since before the restart to `slot`, which must
    /// be free. The reply is on_confirm() with `number`.
    void take_held(ChannelId channel, ConsumerSlot slot, std::uint64_t number, const Bytes& queue);
    /// See Pick.
    void pick(
        ChannelId channel, ConsumerSlot slot, std::uint64_t number,
        std::shared_ptr<MessageSearch> search);
    /// Starts a consumer in a free slot. If the ready message `seq` exists, it becomes the slot's
    /// unacknowledged delivery 0, without a Deliver. Requires that the queue is on this node.
    void claim(ChannelId channel, ConsumerSlot slot, const Bytes& queue, storage::Seq seq);
    /// Requeues all unacknowledged messages of the channel, without counting a failed delivery.
    void recover(ChannelId channel);
    /// Closes the session with all its channels. Their users are not notified.
    void end();
    /// Submits the collected commands. on_effects() calls it; other callers must do so themselves.
    void flush();

    void on_effects(EffectBatch& batch);

    /// Returns true while a memory or disk alarm blocks publishes.
    bool is_blocked() const { return !core_.blocked_reason().empty(); }
    /// The session is not open, and the core has confirmed the end of all its logins.
    bool has_ended() const { return !core_.is_active() && ending_slots_.empty(); }
    MessagePool& pool() { return pool_; }
    SessionId id() const { return core_.id(); }

private:
    void begin();
    void on_effect(LaneEffect& effect);
    void on_session_failed(const amqp::AmqpError& error);
    std::shared_ptr<ChannelUser> user_of(ChannelId channel) const;

    const Submit submit_;
    const LocalLogin login_;
    const std::uint32_t first_slot_;
    MessagePool pool_;
    CommandBatch batch_;
    /// Each login has a new one.
    CoreClient core_;
    std::map<ChannelId, std::shared_ptr<ChannelUser>> users_;
    std::uint16_t last_channel_ = 0;
    /// The slots of earlier logins whose close the core has not answered yet.
    std::set<std::uint32_t> ending_slots_;
};

}  // namespace lvt::broker
