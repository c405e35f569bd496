// Subscriptions has the consumers of one STOMP connection, with their deliveries and acks.
#pragma once

#include "broker/stomp/context.h"

namespace lvt::broker::stomp {

/// A transaction applies this at its commit.
struct Settlement {
    TagMap::Entry delivery;
    Outcome outcome = Outcome::ack;
};
using Settlements = std::vector<Settlement>;

class Subscriptions {
public:
    /// `context` must outlive it.
    explicit Subscriptions(Context& context) : context_(context) {}

    Done subscribe(const Frame& frame);
    Done unsubscribe(const Frame& frame);
    /// `transaction` collects the settlements, unless it is null.
    Done acknowledge(const Frame& frame, Outcome outcome, const Checked<Settlements*>& transaction);
    /// Returns true if the client may yet acknowledge a message, or commit an acknowledgement.
    bool has_unacked() const;
    /// The slots of a transaction's settlements are not reused until this call.
    void release(const Settlements& settlements);
    /// Makes the deliveries unacknowledged again.
    void undo(const Settlements& settlements);

    /// Returns null unless "/temp-queue/T" has a queue already.
    const Bytes* reply_queue(ByteView temp_queue) const;
    Done check_new_reply_queue(ByteView temp_queue) const;
    void add_reply_queue(ByteView temp_queue, const Bytes& queue);

    void on_reply(const amqp::Method& method);
    void on_consumer_cancelled(ConsumerSlot slot);
    /// Cancels the consumer as if its queue had been deleted.
    void cancel_by_broker(const Bytes& tag);
    void encode(const Deliver& delivery);
    /// See ProtocolSession::skip_delivery().
    bool skip(const Deliver& delivery);
    /// Deletes the generated queues that never had a consumer, which would stay for ever.
    void delete_unused_queues();
    std::vector<SlotProgress> progress() const;

private:
    enum class AckMode : std::uint8_t { automatic, cumulative, individual };

    struct Subscription {
        /// It is "T_ID", or "Q_DESTINATION" if the client gave no ID.
        Bytes tag;
        AckMode mode = AckMode::automatic;
        /// It is set for a topic, whose durable queue an UNSUBSCRIBE can delete.
        Bytes topic_queue = {};
        /// It names a generated queue until its consumer exists.
        Bytes unused_queue = {};
        bool is_cancelling = false;
        bool is_cancelled_by_broker = false;
        DeliveryIndex encoded = 0;
        TagMap unacked = {};
    };

    Checked<amqp::QueueDeclare> subscribed_queue(
        const Frame& frame, const Destination& destination);
    Done check_new_consumer(const Bytes& tag) const;
    ConsumerSlot take_free_slot();
    /// See Consume::subscription for `binding`.
    void consume(
        Subscription subscription, amqp::BasicConsume method,
        std::shared_ptr<const amqp::QueueBind> binding = nullptr);
    void cancel(ConsumerSlot slot);
    void on_cancelled(ConsumerSlot slot);
    void requeue_unacked(Subscription& subscription);
    Subscription* subscription_at(ConsumerSlot slot) const;

    Context& context_;
    /// The index is the slot minus 1.
    std::vector<std::unique_ptr<Subscription>> subscriptions_;
    std::map<Bytes, ConsumerSlot, std::less<>> slots_by_tag_;
    std::vector<ConsumerSlot> free_slots_;
    /// These slots wait for basic.consume-ok or basic.cancel-ok, in the order of the requests.
    Ring<ConsumerSlot> awaited_slots_;
    /// This counts the settlements of open transactions.
    std::map<ConsumerSlot, std::size_t> deferred_by_slot_;
    std::map<Bytes, Bytes, std::less<>> reply_queues_;
    std::uint64_t last_tag_ = 0;
};

}  // namespace lvt::broker::stomp
