// Functions that identify, compare and spill the messages of a transfer.
#pragma once

#include "broker/amqp_client/endpoint.h"

#include <optional>

namespace lvt::broker {

/// This is the name of a stream consumer's argument, and of the header of its deliveries.
inline constexpr ByteView kOffsetKey = "x-stream-offset";

/// Returns the header x-stream-offset, if it is an offset that has a successor.
[[nodiscard]] std::optional<std::int64_t> stream_offset_of(const CarriedMessage& message);
/// The result is stored, so it must stay the same in later versions.
[[nodiscard]] std::uint32_t checksum_of(const CarriedMessage& message);
/// Returns a hash that is equal for all deliveries of a message. It must not be stored.
[[nodiscard]] std::size_t delivery_hash_of(const CarriedMessage& message);
/// Either message may be spilled.
[[nodiscard]] bool have_same_body(const CarriedMessage& left, const CarriedMessage& right);
/// Frees the body's memory. Returns false if the body could not be written.
bool spill_body(CarriedMessage& message, SpillFile& file);
/// Undoes spill_body(), and keeps the copy on disk. Returns false if that cannot be read.
[[nodiscard]] bool load_body(CarriedMessage& message);
[[nodiscard]] amqp::Table without_field(amqp::TableView table, ByteView name);

// These two take the arguments of a consumer.
[[nodiscard]] amqp::Table without_offset(const amqp::Table& arguments);
[[nodiscard]] bool starts_at_end(const amqp::Table& arguments);

}  // namespace lvt::broker
