// x-consistent-hash and x-random: exchanges that choose one of their bindings for each message.
#pragma once

#include "broker/core/message/message.h"
#include "protocol/amqp/amqp_error.h"
#include "protocol/amqp/table.h"

#include <cmath>
#include <cstdint>
#include <optional>

namespace lvt::broker {

/// Which part of a message may be hashed instead of its routing key: "correlation_id", "message_id", "timestamp".
enum class HashProperty : std::uint8_t { correlation_id, message_id, timestamp };
std::optional<HashProperty> parse_hash_property(ByteView name);

/// How often a destination is chosen, relative to the others: the binding's routing key, a positive number. precondition_failed where
/// it is none.
amqp::AmqpResult<void> check_hash_weight(ByteView routing_key);
double hash_weight(ByteView checked_routing_key);

/// The hash that decides, by the exchange's arguments: of a header (hash-header), a property (hash-property), or the routing key.
/// What a message lacks counts as empty.
std::uint64_t hash_of_message(const amqp::Table& exchange_arguments, const Message& message);

/// Well mixed 64 bits; the same in every process.
std::uint64_t hash_of(ByteView bytes);

/// A number that looks random, the same for the same input.
constexpr std::uint64_t scramble(std::uint64_t value) {
    value += 0x9e3779b97f4a7c15;
    value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9;
    value = (value ^ (value >> 27)) * 0x94d049bb133111eb;
    return value ^ (value >> 31);
}

/// Rendezvous hashing: of all destinations, the one with the highest score takes the message. One that comes or goes moves no message
/// between the others. Returns 0 if the score is certainly below `best`.
inline double rendezvous_score(
    std::uint64_t message_hash, std::uint64_t destination_hash, double weight, double best) {
    constexpr double kUnit = 1.0 / (std::uint64_t{1} << 53);
    const std::uint64_t mixed = scramble(message_hash ^ destination_hash);
    const double uniform = (static_cast<double>(mixed >> 11) + 0.5) * kUnit;  // in (0, 1)
    // Since -log(u) >= 1 - u, few destinations need a logarithm. The factor allows for rounding.
    if (weight < 0.999 * best * (1 - uniform)) return 0;
    return weight / -std::log(uniform);
}

}  // namespace lvt::broker
