// QueueNotes holds the attributes and tags that a queue has in SQS but not in AMQP. They are a
// parameter of the virtual host (component "sqs-queue", named after the queue). So they are stored,
// replicated and exported like all definitions.
#pragma once

#include "broker/core/topology/topology.h"
#include "broker/sqs/wire/action.h"

#include <span>

namespace lvt::sqs {

/// This is Amazon's quota for a Policy. No other attribute needs as much.
inline constexpr std::size_t kAttributeBytesMax = 8192;

struct QueueNotes {
    /// Holds the attributes that clients have set. The others have their defaults.
    Texts attributes;
    Texts tags;
    std::int64_t created_s = 0;
    std::int64_t modified_s = 0;

    /// Returns the value or the default of a numeric attribute.
    std::int64_t number(ByteView attribute) const;
    bool flag(ByteView attribute) const;
    /// Returns an empty string if the attribute is not set.
    Bytes text(ByteView attribute) const;

    bool operator==(const QueueNotes&) const = default;
};

struct Redrive {
    Bytes dead_letter_queue;
    std::int64_t receives_max = 0;

    bool operator==(const Redrive&) const = default;
};
/// Parses a RedrivePolicy. Returns nothing if it is empty.
[[nodiscard]] ApiResult<std::optional<Redrive>> read_redrive(ByteView policy);

/// Returns whether the RedriveAllowPolicy in a dead-letter queue's notes admits `source`.
[[nodiscard]] bool lets_redrive(const QueueNotes& notes, ByteView source);

/// Returns the notes as JSON, or an empty string. The view is valid until the topology changes.
[[nodiscard]] ByteView stored_notes(
    const broker::Topology& topology, ByteView vhost, ByteView queue);
/// Returns false if read_notes() would pass over a part of the JSON, such as a misspelt field.
[[nodiscard]] bool has_form_of_notes(ByteView stored);
/// Returns nothing unless `stored` is a JSON object.
[[nodiscard]] std::optional<QueueNotes> read_notes(ByteView stored);
/// Returns nothing for a queue that no SQS client has created or changed.
[[nodiscard]] std::optional<QueueNotes> find_notes(
    const broker::Topology& topology, ByteView vhost, ByteView queue);
[[nodiscard]] broker::MetadataCommand put_notes(
    ByteView vhost, ByteView queue, const QueueNotes& notes);
[[nodiscard]] broker::MetadataCommand delete_notes(ByteView vhost, ByteView queue);

/// Checks the attributes. Returns invalid_attribute_name, invalid_attribute_value, or
/// unsupported_operation for a feature that the broker lacks.
[[nodiscard]] std::optional<ApiError> fault_of(const Texts& attributes, bool fifo);
/// Works like fault_of() for SetQueueAttributes, which cannot change the type of a queue.
[[nodiscard]] std::optional<ApiError> fault_of_change(const Texts& attributes, bool fifo);
/// Returns the attribute's value or default, or nothing if the queue does not report it.
[[nodiscard]] std::optional<Bytes> attribute_of(const QueueNotes& notes, ByteView name, bool fifo);
/// Returns whether the attribute has this value, or one that means the same.
[[nodiscard]] bool has_attribute(
    const QueueNotes& notes, ByteView name, const Bytes& value, bool fifo);
/// Returns the names of the attributes that clients may set.
[[nodiscard]] std::vector<ByteView> settable_attributes();
/// Returns the names of the attributes that the broker computes: counts, times and the ARN.
[[nodiscard]] std::span<const ByteView> made_attributes();
[[nodiscard]] bool is_made_attribute(ByteView name);

}  // namespace lvt::sqs
