// What the core must know about a session. Its lane states that at the login.
//
// Each trait names one effect, and none names a protocol.
#pragma once

#include "protocol/base/short_view.h"

namespace lvt::broker {

struct ProtocolTraits {
    /// Metrics and the test kit show this string literal, which has no version and no transport.
    ByteView family = {};

    // Rights.

    /// The session may read and write tables (tables.h).
    bool uses_tables = false;
    /// The session may change the x-expires of a queue by declaring it again, if its role allows.
    bool changes_expiry = false;
    /// The topic bindings of each queue that the session consumes are its own subscriptions. It
    /// loses its connection with the permission for one, and may end one without that permission.
    bool subscribes_to_topics = false;
    /// The session binds with exact keys (dotted_topic.h), while permissions are about routing keys.
    bool binds_exact_keys = false;

    // Publishes.

    /// The session may publish a will between a SessionFailed and its CloseSession.
    bool has_will = false;
    /// The client repeats a publish until it is accepted (see delivery/resent_publishes.h).
    bool resends_publishes = false;
    /// A publish that reaches no queue gets a nack instead of a confirm.
    bool confirm_needs_route = false;
    /// During a memory or disk alarm, publishes get a nack instead of waiting.
    bool nacks_on_alarm = false;
    /// The client deletes the original of each message when it is confirmed (see methods/moves.h).
    bool moves_messages = false;
    /// Those messages are not routed, but enter the queue that their channel declared last.
    bool imports_messages = false;
    /// The session redrives messages (see delivery/redrive.h).
    bool redrives_messages = false;
    /// A commit is rolled back, and answered with tx.rollback-ok, if a queue would refuse one of
    /// its messages, or if no queue would get a mandatory one.
    bool commits_wholly = false;

    // Deliveries.

    /// The configured default prefetch counts do not apply.
    bool chooses_prefetch = false;
    /// The session holds its messages for clients of its own, with leases (see delivery/leases.h).
    bool times_own_messages = false;
    /// The session holds messages on purpose, so no consumer timeout applies.
    bool has_no_consumer_timeout = false;
    /// The client keeps each ack behind the publishes that it depends on, so CommandOrder need not.
    bool orders_own_acks = false;
    /// The session keeps no objects for its channels and consumers, so they are charged less.
    bool has_light_channels = false;
};

}  // namespace lvt::broker
