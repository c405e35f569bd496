// Inbox publishes the messages of one client, and acknowledges them in the order of their arrival.
#pragma once

#include "broker/mqtt/mapping/message_mapping.h"
#include "broker/mqtt/session/context.h"
#include "broker/mqtt/session/stored_session.h"
#include "broker/mqtt/session/subscriptions.h"
#include "protocol/base/ring.h"

#include <map>
#include <set>

namespace lvt::broker::mqtt {

/// A PUBLISH that outlives its input. It cannot be moved, because `packet` refers to its members.
class KeptPublish {
public:
    explicit KeptPublish(const PublishPacket& from);
    KeptPublish(const KeptPublish&) = delete;
    KeptPublish& operator=(const KeptPublish&) = delete;

    PublishPacket packet;

private:
    Bytes bytes_;
};

class Inbox {
public:
    /// A client of MQTT 5 may have this many publishes of QoS 2 that it has not released.
    static constexpr std::uint16_t kReceiveMax = 4096;

    /// Both arguments must outlive it.
    Inbox(Context& context, const Subscriptions& subscriptions)
        : context_(context), subscriptions_(subscriptions) {}

    /// Restores the IDs of the publishes that wait for PUBREL, and the identities.
    void restore(const StoredSession& stored);
    void on_publish(PublishPacket packet);
    void on_release(PacketId id);
    /// Requires a topic that has a routing key. No reply follows.
    void publish_will(const PublishPacket& will, bool was_permitted);

    void on_confirm(const Confirm& confirm);
    void on_return(const Message& message);
    /// The publishing channel has failed, so no confirm will come.
    void abandon() { awaited_.clear(); }

    bool is_full() const { return awaited_.size() > UINT16_MAX; }
    /// Returns true if the stored IDs of QoS 2 depend on a confirm that has not come yet.
    bool has_unrecorded_publishes() const;

private:
    enum class Step : std::uint8_t {
        /// The next entry answers for this one too.
        none,
        puback,
        /// The packet ID must be stored before PUBREC.
        record,
        pubrec,
        pubcomp,
    };
    struct Awaited {
        /// An entry without a command repeats the number of the entry before it.
        std::uint64_t seqno = 0;
        /// It recognises a returned message, and is never dereferenced.
        const Message* message = nullptr;
        PacketId id = 0;
        Step step = Step::none;
        Reason reason = Reason::success;
        bool is_done = false;
    };
    /// A publish of QoS 2 that waits for PUBREL.
    struct Received {
        /// It has the meaning of StoredPublish::content, and is 0 in a clean session.
        std::uint64_t content = 0;
        /// An earlier connection sent it, so the device may have lost its own state since.
        bool is_restored = false;
    };
    /// A connection has these only once it uses them.
    struct Extras {
        std::map<std::uint16_t, Bytes> aliases;
        std::map<PacketId, Received> received;
        std::set<Bytes, std::less<>> permitted_keys;
        /// Only a persistent session has these. A single node stores them only after a rejection.
        std::optional<PacketIdentities> identities;
        bool stores_identities = false;
    };

    Extras& extras();
    bool resolve_alias(PublishPacket& packet);
    void check_permission(const PublishPacket& packet, ShortView key);
    void accept(const PublishPacket& packet, ShortView key);
    /// Remembers a publish of QoS 2 until its PUBREL. Returns false if it repeats an open one.
    bool receive(const PublishPacket& packet);
    /// Returns the stored entry of a publish that waits for PUBREL.
    MessagePtr incoming_entry(PacketId id);
    /// Returns false if the packet waits until new identities are stored.
    bool prepare_identities(const PublishPacket& packet, ShortView key);
    Bytes identities_value();
    void store_identities(bool is_confirmed);
    void release_identity(PacketId id);
    void forget_rejected(PacketId id);
    /// Rejects the packets that have repeated a rejected one, and still wait for their answers.
    void reject_repeats(PacketId id);
    void refuse(const PublishPacket& packet, Reason reason);
    /// Returns a message for the exchange and key. It completes the `options`.
    MessagePtr build(
        const PublishPacket& packet, ShortView exchange, ShortView key,
        MappingOptions options = {});
    MessagePtr build_retained(const PublishPacket& packet, MappingOptions options = {});
    void publish(const PublishPacket& packet, ShortView key, bool is_confirmed);
    void record_with_message(const PublishPacket& packet);
    /// See WriteTable.
    void write(MessagePtr entry, bool is_confirmed, std::uint8_t depends_on = 0);
    /// Returns the publish_seqno for the message's command.
    std::uint64_t await_confirm(const Message& message);
    /// Adds a step that follows the confirms of all earlier commands.
    void then(Step step, PacketId id, Reason reason = Reason::success);
    void send_answers();
    void answer(const Awaited& one, Reason reason);

    Context& context_;
    const Subscriptions& subscriptions_;
    /// This is the worst outcome of the entries before the next step.
    Reason outcome_ = Reason::success;
    std::uint64_t last_seqno_ = 0;
    std::uint64_t last_returned_ = 0;
    Ring<Awaited> awaited_;
    std::unique_ptr<Extras> extras_;
};

}  // namespace lvt::broker::mqtt
