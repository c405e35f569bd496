// The entries of a session in the session table. docs/internals/mqtt.md has their layouts.
#pragma once

#include "broker/mqtt/codec.h"
#include "broker/mqtt/session/packet_identities.h"

#include <map>
#include <span>

namespace lvt::broker::mqtt {

/// A delivery that the client has not completed.
struct StoredDelivery {
    PacketId id = 0;
    std::uint8_t qos = 0;
    /// The client has sent PUBREC.
    bool is_released = false;
    /// It recognises the message when its queue delivers it again.
    std::uint64_t fingerprint = 0;
};

/// A client's publish of QoS 2 that waits for PUBREL.
struct StoredPublish {
    PacketId id = 0;
    /// This is a hash of the topic and the payload. It is 0 in an entry of version 0.4.0.
    std::uint64_t content = 0;
};

/// The retained messages of a subscription that the client has not completed.
struct StoredRead {
    Bytes filter;
    /// The client has acknowledged the messages with lower routing keys.
    Bytes from_key = {};
    /// Values that were written after this time reach the client through the session's queues.
    std::uint64_t subscribed_at_ms = 0;
    /// An earlier connection has begun the read. This is not stored.
    bool is_resumed = false;
};

struct StoredSubscription {
    Bytes filter;
    SubscriptionOptions options;
    /// A version before 0.6.0 has stored it, with slashes in place of any dots.
    bool may_lack_dots = false;
};

struct StoredSession {
    /// This value has only the format's version.
    static constexpr ByteView kMarker = "\1";
    /// This entry has the deliveries of QoS 1 that were unacknowledged at the last disconnection.
    static constexpr ByteView kUnacknowledgedKey = "unacknowledged";
    /// This entry has the reads of retained messages that were incomplete at that time.
    static constexpr ByteView kReadsKey = "retained";

    static Bytes subscription_key(ByteView filter);
    /// Version 0.5.0 has stored the dots of that subscription in this entry.
    static Bytes spelling_key(ByteView filter);
    static Bytes incoming_key(PacketId id);
    static Bytes outgoing_key(PacketId id);
    static Bytes encode(ByteView filter, const SubscriptionOptions& options);
    static Bytes incoming_value(std::uint64_t content);
    static Bytes record_value(std::uint64_t first_salt, ByteView user);
    static Bytes encode(std::span<const StoredDelivery> deliveries);
    static Bytes encode(std::span<const StoredRead> reads);

    /// Adds an entry, or ignores it if it is invalid or has an unknown version.
    void add(ByteView key, ByteView value);
    /// Returns the filter with the dots that its spelling entry has, if there is one.
    const Bytes& as_written(const StoredSubscription& one) const;
    /// A session of an earlier version has no user until its client resumes it.
    bool admits(ByteView client_user) const { return user.empty() || user == client_user; }

    bool exists = false;
    Bytes user;
    /// It is 0 if a single node or version 0.4.0 has written the record.
    std::uint64_t first_salt = 0;
    /// The key is spelling_key().
    std::map<Bytes, Bytes> spellings;
    std::optional<PacketIdentities> identities;
    std::vector<StoredSubscription> subscriptions;
    std::vector<StoredPublish> incoming;
    std::vector<StoredDelivery> outgoing;
    std::vector<StoredRead> reads;
};

}  // namespace lvt::broker::mqtt
