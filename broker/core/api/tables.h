// The interface of tables: durable, replicated maps in which MQTT keeps retained messages and the
// state of sessions. A table is a queue that keeps the last message of each routing key. MQTT
// connections need no permission to use it.
//
// To write, send WriteTable with a message whose exchange is the table's name. The routing key is
// the key, and an empty body erases it. The first write creates the table. A write is nacked if the
// tables are full.
//
// To read, consume with read_table(). The matching entries arrive in the order of their keys,
// followed by one message with an empty body. Then cancel the consumer. A read sees every write
// that was confirmed before it began. After a failover it begins again.
#pragma once

#include "protocol/amqp/method.h"
#include "protocol/amqp/table.h"

#include <memory>

namespace lvt::broker {

inline constexpr ShortView kRetainedTable = "amq.mqtt.retained";
/// Each entry belongs to a queue, and is erased with it. A write names that queue in `reply_to`,
/// and is confirmed without effect if there is none. Keys have at most kSessionKeyMax bytes.
inline constexpr ShortView kSessionTable = "amq.mqtt.sessions";
inline constexpr std::size_t kSessionKeyMax = 230;
/// A session exists if its owner has an entry with this key.
inline constexpr ByteView kSessionRecordKey = "session";
/// A client cannot finish a publish of QoS 2 without this entry, so a short one always fits.
inline constexpr ByteView kIdentitiesKey = "identities";
/// The entries with these prefixes last only while a packet of QoS 2 is open, so they may exceed
/// the memory for keys by an eighth of the budget.
inline constexpr ByteView kIncomingKeyPrefix = "in.";
inline constexpr ByteView kOutgoingKeyPrefix = "out.";
/// The entries with this prefix are the subscriptions of their owner.
inline constexpr ByteView kSubscriptionKeyPrefix = "sub.";
/// The entries with this prefix have no owner, and a purge leaves them. The erasure of one that
/// does not exist is nacked, which needs no commit.
inline constexpr ByteView kWillKeyPrefix = "will.";
/// A write of a will with this `type` is nacked unless the entry exists with the same `timestamp`.
inline constexpr ShortView kWillUpdateType = "update";
/// A write with this `type` always fits. A retained will has it, because it takes the place of the
/// will's entry.
inline constexpr ShortView kEndedWillType = "ended";
/// The core reads these two headers for delivery/resent_publishes.h. The second has the number that
/// identifies a message of QoS 2. It is even if a repeat of the packet has the same, and else odd.
inline constexpr ShortView kRetainHeader = "x-mqtt-retain";
inline constexpr ShortView kUniqueIdHeader = "x-mqtt-qos2-id";
/// See api/dotted_topic.h.
inline constexpr ShortView kDottedTopicHeader = "x-mqtt-topic";
/// Any other use of a table's queue is refused with this reason.
inline constexpr ByteView kTableRefusal = "is reserved for MQTT";

/// The value is a pattern as in a binding to a topic exchange.
inline constexpr ShortView kTableFilterArgument = "x-table-filter";
/// The value is the name of the queue whose entries a read of kSessionTable returns. Without it, the
/// filter applies to the whole keys.
inline constexpr ShortView kTableOwnerArgument = "x-table-owner";
/// With this owner, the filter is a subscription's key, and the read returns at most one entry.
inline constexpr ByteView kAnyOwner = "*";
/// The read skips the entries that were written after this time, in milliseconds since 1970.
inline constexpr ShortView kTableUntilArgument = "x-table-until";

inline bool is_table_name(ByteView name) {
    return name == ByteView(kRetainedTable) || name == ByteView(kSessionTable);
}

/// Returns the method of a Consume that reads a table. It gets no reply, and needs no acks.
inline std::unique_ptr<amqp::BasicConsume> read_table(
    ByteView table, ByteView consumer_tag, ByteView filter, ByteView owner = {}) {
    auto method = std::make_unique<amqp::BasicConsume>();
    method->queue = table;
    method->consumer_tag = consumer_tag;
    method->no_ack = method->no_wait = true;
    method->arguments.add_string(kTableFilterArgument, filter);
    if (!owner.empty()) method->arguments.add_string(kTableOwnerArgument, owner);
    return method;
}

}  // namespace lvt::broker
