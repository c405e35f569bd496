// CoreSession: the connection of SQS's API to the core, on a lane without sockets. All clients of the API share it; what each may do is looked at before.
//
// Effects come within a turn of the core, so nothing here calls it: commands gather, and go out as a batch of their own.
#pragma once

#include "broker/core/api/effect.h"

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

namespace lvt::sqs {

/// Who has a channel. It may close it in any of these calls, and open others.
class ChannelUser {
public:
    ChannelUser() = default;
    ChannelUser(const ChannelUser&) = delete;
    ChannelUser& operator=(const ChannelUser&) = delete;
    virtual ~ChannelUser() = default;

    virtual void on_deliver(broker::Deliver& /*deliver*/) {}
    virtual void on_reply(amqp::Method& /*method*/) {}
    virtual void on_confirm(const broker::Confirm& /*confirm*/) {}
    /// The queue that it consumed is gone.
    virtual void on_cancelled(broker::ConsumerSlot /*slot*/) {}
    /// The channel is gone, and all that it held went back to its queue.
    virtual void on_failed(const amqp::AmqpError& error) = 0;
    /// All that a turn of the core had for the session has come.
    virtual void on_turn_end() {}
    /// See SlotProgress: what was handed out and never shown to a client.
    virtual void add_progress(std::vector<broker::SlotProgress>& /*progress*/) {}
};

class CoreSession {
public:
    using ChannelId = broker::ChannelId;
    using Submit = std::function<void(broker::CommandBatch)>;

    /// `submit` takes the commands of a lane that is the session's alone. It must not call back before it returns.
    CoreSession(Submit submit, Bytes vhost);

    /// The channel ends with close() or on_failed(); so long it keeps `user`.
    ChannelId open(std::shared_ptr<ChannelUser> user);
    /// `user` must outlive it.
    ChannelId open(ChannelUser& user) { return open({std::shared_ptr<void>(), &user}); }
    void close(ChannelId channel, std::vector<broker::SlotProgress> progress = {});

    void perform(ChannelId channel, amqp::Method method);
    void publish(ChannelId channel, std::uint64_t seqno, broker::MessagePtr message);
    void consume(ChannelId channel, broker::ConsumerSlot slot, const Bytes& queue);
    /// `encoded`: deliveries from there on go back as if they had never left. Nothing: all that the queue has for the consumer comes first. Answered with
    /// basic.cancel-ok.
    void cancel(
        ChannelId channel, broker::ConsumerSlot slot, std::optional<broker::DeliveryIndex> encoded);
    void settle(
        ChannelId channel, broker::ConsumerSlot slot, broker::DeliveryIndex index,
        broker::Outcome outcome);
    /// Answered with on_confirm() of this number, when the disk knows it.
    void lease(
        ChannelId channel, std::uint64_t number, std::vector<broker::LeasedMessage> messages);
    /// The slot, which is to be free, gets what clients hold since before the process. Answered with on_confirm() of this number.
    void take_held(
        ChannelId channel, broker::ConsumerSlot slot, std::uint64_t number, const Bytes& queue);
    /// Starts a consumer in a free slot. If the ready message `seq` exists, it becomes the slot's
    /// unacknowledged delivery 0, without a Deliver. Requires that the queue is on this node.
    void claim(ChannelId channel, broker::ConsumerSlot slot, const Bytes& queue, storage::Seq seq);
    /// Hands over what has gathered. After each round of calls; on_effects() does it by itself.
    void flush();

    void on_effects(broker::EffectBatch& batch);

    /// The core takes no messages: it is out of memory or disk.
    bool is_blocked() const { return blocked_; }
    broker::MessagePool& pool() { return pool_; }
    broker::SessionId id() const { return id_; }

private:
    void begin();
    void on_effect(broker::LaneEffect& effect);
    void on_session_failed(const amqp::AmqpError& error);
    std::shared_ptr<ChannelUser> user_of(ChannelId channel) const;

    const Submit submit_;
    const Bytes vhost_;
    broker::MessagePool pool_;
    broker::CommandBatch batch_;
    broker::SessionId id_;
    bool open_ = false;
    bool blocked_ = false;
    std::uint64_t taken_bytes_ = 0;
    std::map<ChannelId, std::shared_ptr<ChannelUser>> users_;
    /// Closed here, and the core has not answered yet.
    std::set<ChannelId> closing_;
    std::uint16_t last_channel_ = 0;
    /// Of earlier sessions whose end the core has not answered.
    std::set<std::uint32_t> ending_slots_;
};

}  // namespace lvt::sqs
