// The one table of what can be asked of a queue: by an argument of queue.declare (x-...), by a policy, or by both.
//
// A row says what the value may be, which types of queue take it and where it has its effect. queue.declare and redeclares
// (argument_rules, argument_check), policies and imports (policy) are checked against it, and make_queue_settings fills
// QueueSettings by it.
#pragma once

#include "broker/core/api/queue_settings.h"

#include <array>
#include <limits>
#include <span>
#include <variant>

namespace lvt::broker {

class Exchange;

enum class ValueType : std::uint8_t { none, anything, integer, text, boolean };

/// As the arguments of its declaration say.
QueueType declared_type(const amqp::Table& arguments);

/// What a value may be.
struct ValueRule {
    /// none: there is no such argument or key.
    ValueType type = ValueType::none;
    /// Of an integer, both included.
    std::int64_t min = 0;
    std::int64_t max = std::numeric_limits<std::int64_t>::max();
    /// The texts that are allowed; where there are none, any.
    std::array<ByteView, 4> words = {};

    bool exists() const { return type != ValueType::none; }
    bool has_type(const amqp::FieldValue& value) const;
    /// Type and limits.
    bool allows(const amqp::FieldValue& value) const;
};

/// Types of queue, as a set.
enum class QueueTypes : std::uint8_t { none = 0, classic = 1, quorum = 2, every = 3 };
constexpr bool contains(QueueTypes types, QueueType type) {
    const QueueTypes one = type == QueueType::quorum ? QueueTypes::quorum : QueueTypes::classic;
    return (static_cast<unsigned>(types) & static_cast<unsigned>(one)) != 0;
}

/// An argument of queue.declare, and of a redeclare, which must say the same.
struct ArgumentRule {
    /// Where it does not exist, RabbitMQ 3.10 does not know the argument: any value is taken, and a redeclare may say another.
    ValueRule value;
    /// Others refuse it. none: only streams have it.
    QueueTypes types = QueueTypes::every;
    /// RabbitMQ's words for a value of the right type that is not allowed; {} stands for the value. Numbers have words of their own.
    ByteView refusal = {};
    /// Another argument, without which this one is refused.
    ByteView needs = {};
    /// What holds where the argument is absent: a redeclare may say it or leave it out.
    ByteView fallback = {};
    /// False if a redeclare may differ. Earlier versions ignored such an argument.
    bool compared = true;
};

/// A key of policies.
struct PolicyRule {
    ValueRule value;
    /// "VALUE is not a valid ..." of RabbitMQ.
    ByteView what = {};
    /// May operator policies have it?
    bool for_operators = false;
    /// A policy with this key passes over queues of all other types.
    QueueTypes types = QueueTypes::every;
    /// Version 0.2.0 refuses the key, or refuses it in operator policies.
    bool is_new = false;
    bool is_new_for_operators = false;
};

/// Taken, because clients and operators of RabbitMQ send it, and ignored.
struct NoEffect {};
inline constexpr NoEffect kNoEffect;

/// Where a value has its effect: the field that it fills, or the function that reads it.
using ArgumentEffect = std::variant<
    NoEffect, std::optional<std::uint64_t> QueueSettings::*, std::uint8_t QueueSettings::*,
    std::optional<Bytes> QueueSettings::*, bool QueueSettings::*,
    void (*)(QueueSettings& out, ByteView text), std::optional<ByteView> (Exchange::*)() const>;

struct QueueArgument {
    /// As in queue.declare; policies leave x- out. What only policies have stands here without it.
    ByteView name;
    ArgumentRule argument = {};
    PolicyRule policy = {};
    ArgumentEffect effect;

    ByteView policy_key() const { return name.substr(name.starts_with("x-") ? 2 : 0); }
};

/// In the order in which RabbitMQ looks at the arguments of a declaration.
std::span<const QueueArgument> queue_arguments();

/// Null where policies have no such key.
const QueueArgument* find_policy_key(ByteView key);

/// `arguments` (x-...) as declared, valid; `policy`: the merged definition of the queue's policy and operator policy (keys without
/// x-). Numbers: the smaller one holds. All others: the argument wins. What is of a wrong type is ignored.
QueueSettings make_queue_settings(const amqp::Table& arguments, const amqp::Table& policy);

}  // namespace lvt::broker
