// Recorder turns what happens at one node into events, and keeps the state of its clients.
#pragma once

#include "broker/core/context/core_observer.h"
#include "broker/core/core.h"
#include "broker/core/message/message_preview.h"
#include "broker/sqs/queues/lease_observer.h"
#include "broker/testkit/client.h"
#include "broker/testkit/shared_state.h"

#include <functional>
#include <map>
#include <tuple>
#include <vector>

namespace lvt::testkit {

/// Only the core's thread may use it.
class Recorder final : public broker::CoreObserver, public sqs::LeaseObserver {
public:
    using ClientKey = std::tuple<broker::LaneIndex, std::uint32_t, std::uint32_t>;

    /// `request_turn` must make the core run a turn soon, so that flush() is called.
    Recorder(
        unsigned node, const broker::Core& core, SharedState& kit,
        std::function<void()> request_turn);

    /// Must be called before the core applies the command. `by_client` is true for the client's
    /// own connection.close.
    void on_command(broker::LaneIndex lane, const broker::LaneCommand& command, bool by_client);
    void on_effect(broker::LaneIndex lane, const broker::LaneEffect& effect);
    /// See SessionOptions::on_error.
    void on_error(broker::SessionId id, broker::ChannelId channel, const amqp::AmqpError& error);
    /// Adds the events of the turn to the record, so that a reader sees all or none of them.
    void flush() { record_.append(events_); }
    /// Forgets the unacknowledged messages, which a reset has dropped.
    void forget_deliveries();
    /// Makes settle wait for the client's return to the queues that the channel receives from.
    void note_lost(const Client& client, const ClientChannel& channel);
    /// Does the same for one delivery, or for a consumer if it has no message.
    void note_lost(const Client& client, const Delivery& delivery);
    /// Returns the visible messages of each queue that the SQS endpoint has fetched ahead, and that
    /// the core therefore counts as unacknowledged.
    std::map<storage::QueueUid, std::vector<broker::MessagePreview>> fetched_ahead() const;
    /// The function gets the receipt handle of each valid delete, and returns true for a duplicate.
    void set_on_delete(std::function<bool(ByteView)> call) { on_delete_ = std::move(call); }

    /// Begins an event, and returns its fields until the next one. `client` may be null.
    boost::json::object& add(
        std::string_view kind, const Client* client, broker::ChannelId channel = {},
        const broker::MessagePtr& message = {});
    Client* find(broker::LaneIndex lane, broker::SessionId id);
    std::map<ClientKey, Client>& clients() { return clients_; }
    unsigned node() const { return node_; }
    /// These count all that has happened, and the part of it that no AMQP client has caused.
    std::uint64_t activity() const { return activity_ + own_activity_; }
    std::uint64_t own_activity() const { return own_activity_; }

    // CoreObserver
    void on_published(
        const broker::ChannelState& channel, const broker::Message& message,
        const broker::Route& route) override;
    void on_discarded(
        const broker::QueueEntry& queue, const broker::Message& message,
        broker::DeathReason reason) override;
    void on_refused(
        const broker::QueueEntry& queue, const broker::Message& message,
        const char* reason) override;
    void on_forwarded(
        const broker::QueueEntry& from, const broker::Message& message,
        const broker::Route& route) override;
    void on_unused(const broker::QueueEntry& queue, const char* reason) override;
    Bytes check_definition(const broker::MetadataCommand& command) override;
    void on_settings(broker::QueueEntry& queue) override;

    // LeaseObserver
    const Clock& message_clock() const override { return message_clock_; }
    void on_lease(
        broker::SessionId session, broker::ChannelId channel, const sqs::Lease& lease,
        sqs::LeaseEvent event) override;
    bool keeps_message(
        broker::SessionId session, broker::ChannelId channel, const sqs::Lease& lease,
        ByteView receipt_handle) override;
    void on_redrive(
        broker::SessionId session, ByteView source, ByteView target,
        const broker::MessagePtr& original, const broker::MessagePtr& copy) override;

private:
    /// Both times of this clock are the kit's wall time.
    struct MessageClock final : Clock {
        explicit MessageClock(const Clock& kit) : kit(kit) {}
        Time now() const override {
            const Milliseconds wall = kit.now().wall;
            return {wall, wall};
        }
        const Clock& kit;
    };
    /// This names a channel that is open, or that is closing in the case of an effect.
    struct Place {
        broker::LaneIndex lane;
        Client& client;
        broker::ChannelId id;
        ClientChannel& channel;
    };

    /// Returns null if the core does not have the channel.
    const broker::ChannelState* find_in_core(
        broker::LaneIndex lane, broker::SessionId session, broker::ChannelId channel) const;
    broker::MessagePtr copy_for_record(const broker::Message& message);
    boost::json::object& add_of_queue(
        std::string_view kind, const broker::QueueEntry& queue, const broker::MessagePtr& message);
    boost::json::object& add_of_delivery(
        std::string_view kind, const Place& place, const Delivery& delivery);
    void add_outcome(const Place& place, const Delivery& delivery, broker::Outcome outcome);
    void add_close(
        const Client& client, broker::ChannelId channel,
        const std::optional<amqp::AmqpError>& error, bool by_client);
    void add_cancel(const Place& place, const Subscription& consumer, bool by_client);
    /// Records a method that has succeeded.
    void add_method(const Place& place, const ClientChannel::Awaited& done);

    // The commands of clients.
    /// Marks the channel as closing. `by_client` is false if the client had no choice.
    void begin_close(Client& client, ClientChannel& channel, bool by_client);
    void add_client(broker::LaneIndex lane, const broker::Login& login);
    void take(const Place& place, const broker::Publish& command);
    /// MQTT's use of its tables is not recorded.
    void take(const Place& place, const broker::WriteTable& command) = delete;
    void take(const Place& place, const broker::Settle& command);
    void take(const Place& place, const broker::Perform& command);
    void take(const Place& place, const broker::Consume& command);
    void take(const Place& place, const broker::Cancel& command);
    void take(const Place& place, const broker::Recover& command);
    void take(const Place& place, const broker::TakeHeld& command);
    void take(const Place& place, const broker::Pick& command);
    void take(const Place& place, const broker::Attach& command);
    void await(const Place& place, ClientChannel::Awaited method);
    void end_transaction(const Place& place, bool commits);

    // The effects that clients get.
    void give(const Place& place, const broker::Deliver& effect);
    void give(const Place& place, const broker::GotMessage& effect);
    void give(const Place& place, const broker::Confirm& effect);
    void give(const Place& place, const broker::ReturnMessage& effect);
    void give(const Place& place, const broker::Reply& effect);
    void give(const Place& place, const broker::ConsumerCancelled& effect);
    void give(const Place& place, const broker::ChannelFailed& effect);
    void give(const Place& place, const broker::ChannelClosed& effect);
    void deliver(const Place& place, const broker::Deliver& effect, Delivery delivery);

    const unsigned node_;
    const broker::Core& core_;
    SharedState& kit_;
    const Clock& clock_;
    const MessageClock message_clock_{clock_};
    Record& record_;
    const std::function<void()> request_turn_;
    std::function<bool(ByteView)> on_delete_;
    broker::MessagePool pool_;
    std::map<ClientKey, Client> clients_;
    std::vector<Event> events_;
    broker::LaneIndex sqs_lane_ = 0;
    /// The SQS endpoint publishes these dead letters, which are recorded already.
    std::vector<broker::MessagePtr> redriven_;
    std::uint64_t activity_ = 0;
    std::uint64_t own_activity_ = 0;
};

}  // namespace lvt::testkit
