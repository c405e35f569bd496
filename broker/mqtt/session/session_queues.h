// SessionQueues keeps the queues, bindings and stored entries of one session in line with its
// subscriptions. It runs one operation at a time, during which Context::is_busy is set.
#pragma once

#include "broker/mqtt/session/outbox.h"

namespace lvt::broker::mqtt {

class SessionQueues {
public:
    /// `stored` is null if the session's queues are unavailable, or another connection holds them.
    using Opened = std::function<void(const StoredSession* stored)>;

    enum class Start : std::uint8_t { first, clean, resumed };

    /// The arguments must outlive it.
    SessionQueues(Context& context, Subscriptions& subscriptions, Outbox& outbox)
        : context_(context), subscriptions_(subscriptions), outbox_(outbox) {}

    /// Discards, creates or resumes the session. It may be called again after a null result.
    void open(Start start, Opened done);
    bool is_reading() const { return opening_ && opening_->is_reading; }
    void on_entry(const Message& entry);

    void subscribe(const SubscribePacket& packet);
    void unsubscribe(const UnsubscribePacket& packet);
    /// Takes the answer to Host::check_group().
    void on_group(bool is_abandoned);
    /// Answers an UNSUBSCRIBE that only waits for the end of its groups, and returns false if there
    /// is none. The connection must end soon afterwards, and ends no more groups.
    bool stop_ending_groups();

    /// Binds all subscriptions again, because their exchange is new.
    void rebind();
    /// Lets the outbox complete earlier deliveries if the queue has nothing more for it.
    void find_missing_deliveries();

    std::uint32_t expiry_s() const { return expiry_s_; }
    /// Sets the expiry, up to the configured maximum. open() and close() apply it.
    void set_expiry_s(std::uint32_t seconds);
    /// Deletes or redeclares the queues if the expiry asks for it. No reply follows.
    void close();

private:
    using Done = CoreLink::Done;
    struct Opening {
        Opened done;
        StoredSession stored = {};
        bool is_reading = false;
        /// This many of the stored subscriptions are restored.
        std::size_t restored = 0;
    };
    /// A SUBSCRIBE or UNSUBSCRIBE in progress.
    struct Change {
        struct Entry {
            Bytes filter;
            SubscriptionOptions options = {};
            RetainHandling retain_handling = RetainHandling::never;
        };
        PacketType answer = PacketType::suback;
        PacketId id = 0;
        std::vector<Entry> entries = {};
        std::vector<Reason> codes = {};
        std::size_t unconfirmed_writes = 0;
        /// A persistent session has left these shared subscriptions, which may end now.
        std::vector<Bytes> left_groups = {};
        bool is_ending_groups = false;
        /// Filters are bound ahead in batches, so a denial ends the connection only when the
        /// filters after it are unbound again.
        bool is_batched = false;
        std::optional<amqp::AmqpError> denial = std::nullopt;
    };

    /// These binding keys of one queue are bound in one change of the topology.
    struct BindingBatch {
        amqp::QueueDeclare queue;
        std::vector<Bytes> keys;
    };

    // Binding many filters at once.
    void add_to_batches(
        std::vector<BindingBatch>& batches, const amqp::QueueDeclare& queue, ByteView filter) const;
    /// Ignores all errors, because it only saves time or repairs.
    void bind_batches(std::vector<BindingBatch> batches, std::function<void()> done);
    void bind_change_in_batches();

    // The beginning and the end of a session.
    /// Writes the session's record, unless it already has its user and, in a cluster, its salt.
    void complete_record(std::function<void()> done);
    /// Deletes the queues in turn, and ignores missing permissions.
    void remove_queues(std::vector<Bytes> names, std::function<void()> done);
    void create();
    /// Renews the queue's expiry, or starts again if it has expired since its entries were read.
    void confirm_existence();
    void resume();
    /// Attaches the next stored subscription, which checks its permissions again.
    void restore_next();
    /// Replaces a subscription of version 0.5.0 by the one with its dots, which must be attached.
    void retire_dotless(const StoredSubscription& old);
    /// Such a group has had another queue, which the session consumes while it has messages.
    void drain_dotless_group(const StoredSubscription& old);
    /// Removes the binding and the entries of a stored subscription, and restores the next one.
    void forget(const StoredSubscription& one);
    void finish_opening();
    /// Returns true if there is an error, which ends or postpones the opening.
    bool stops_opening(const amqp::AmqpError* error);

    // SUBSCRIBE and UNSUBSCRIBE.
    amqp::QueueDeclare shared_declaration(ByteView filter) const;
    amqp::QueueDeclare declaration(Bytes name, bool is_durable, std::uint32_t expiry_s) const;
    amqp::QueueDeclare own_declaration(ConsumerSlot slot) const;
    /// Also joins the group, if the queue is that of a shared subscription.
    void send_declaration(amqp::QueueDeclare method, Done done);
    /// Accepts an existing queue with other arguments.
    void declare(amqp::QueueDeclare method, Done done);
    /// Declares, binds and consumes as far as necessary, and notes the subscription.
    void attach(const Bytes& filter, const SubscriptionOptions& options, Done done);
    void attach_once(const Bytes& filter, const SubscriptionOptions& options, Done done);
    void bind_and_consume(
        const Bytes& filter, const Subscription& one, const Bytes& queue, Done done);
    /// Requires that the subscription has been erased or has moved to another slot.
    void detach(const Bytes& filter, ConsumerSlot slot, Done done);
    bool may_be_imported(const Bytes& filter) const;
    /// Returns true if the filter has a binding to one of the session's own queues.
    bool is_batchable(const Bytes& filter) const;
    void unbind_refused(const Bytes& filter, ConsumerSlot slot);
    void remove_imported(const Bytes& filter);
    void continue_change();
    void finish_entry(const amqp::AmqpError* error);
    void store_entry(const Change::Entry& entry);
    void finish_change();

    Context& context_;
    Subscriptions& subscriptions_;
    Outbox& outbox_;
    std::unique_ptr<Opening> opening_;
    std::unique_ptr<Change> change_;
    bool ends_groups_ = true;
    std::uint32_t expiry_s_ = 0;
    std::uint32_t declared_expiry_s_ = 0;
};

}  // namespace lvt::broker::mqtt
