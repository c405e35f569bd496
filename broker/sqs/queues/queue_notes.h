// QueueNotes: what SQS knows of a queue and AMQP does not. They are a parameter of the virtual host (component "sqs-queue", the queue's name), so
// they are stored, shared by a cluster's nodes and exported as all definitions are.
#pragma once

#include "broker/core/topology/topology.h"
#include "broker/sqs/wire/action.h"

#include <span>

namespace lvt::sqs {

/// This is Amazon's quota for a Policy. No other attribute needs as much.
inline constexpr std::size_t kAttributeBytesMax = 8192;

struct QueueNotes {
    /// As clients set them; what is not there has its default.
    Texts attributes;
    Texts tags;
    std::int64_t created_s = 0;
    std::int64_t modified_s = 0;

    /// Of an attribute that is a number.
    std::int64_t number(ByteView attribute) const;
    bool flag(ByteView attribute) const;
    /// Empty where it was not set.
    Bytes text(ByteView attribute) const;

    bool operator==(const QueueNotes&) const = default;
};

struct Redrive {
    Bytes dead_letter_queue;
    std::int64_t receives_max = 0;

    bool operator==(const Redrive&) const = default;
};
/// Of a RedrivePolicy; nothing where it is empty.
[[nodiscard]] ApiResult<std::optional<Redrive>> read_redrive(ByteView policy);

/// Whether the dead-letter queue with these notes takes messages of that queue (RedriveAllowPolicy).
[[nodiscard]] bool lets_redrive(const QueueNotes& notes, ByteView source);

/// Of a queue that SQS has not touched: no notes at all.
[[nodiscard]] std::optional<QueueNotes> find_notes(
    const broker::Topology& topology, ByteView vhost, ByteView queue);
[[nodiscard]] broker::MetadataCommand put_notes(
    ByteView vhost, ByteView queue, const QueueNotes& notes);
[[nodiscard]] broker::MetadataCommand delete_notes(ByteView vhost, ByteView queue);

/// invalid_attribute_name, invalid_attribute_value, or unsupported_operation for what the broker cannot do.
[[nodiscard]] std::optional<ApiError> fault_of(const Texts& attributes, bool fifo);
/// Does the same for SetQueueAttributes, which cannot change the type of a queue.
[[nodiscard]] std::optional<ApiError> fault_of_change(const Texts& attributes, bool fifo);
/// What a queue with these notes answers for the attribute; nothing where it has none to show.
[[nodiscard]] std::optional<Bytes> attribute_of(const QueueNotes& notes, ByteView name, bool fifo);
/// Returns whether the attribute has this value, or one that means the same.
[[nodiscard]] bool has_attribute(
    const QueueNotes& notes, ByteView name, const Bytes& value, bool fifo);
/// All that clients may set.
[[nodiscard]] std::vector<ByteView> settable_attributes();
/// The counts, times and names that the broker makes itself.
[[nodiscard]] std::span<const ByteView> made_attributes();
[[nodiscard]] bool is_made_attribute(ByteView name);

}  // namespace lvt::sqs
