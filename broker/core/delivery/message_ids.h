// MessageIds reads what deduplication needs from the headers of one message. It serves all queues
// of a route, so that the cost is the sum of headers and queues, and not their product.
#pragma once

#include "broker/core/api/queue_settings.h"
#include "broker/core/message/deduplication_id.h"
#include "broker/core/message/message.h"
#include "protocol/amqp/table.h"

#include <map>
#include <optional>

namespace lvt::broker {

class MessageIds {
public:
    /// The message must outlive this object.
    explicit MessageIds(const Message& message) : message_(message) {}

    const Message& message() const { return message_; }
    /// Returns nothing if such a queue does not deduplicate, or if the message has no ID for it.
    std::optional<DeduplicationKey> key_in(const QueueSettings& settings);
    std::optional<amqp::FieldValue> header(ByteView name);
    bool is_dead_letter();
    /// Dead letters of version 0.4.0, and those that clients publish again, have only their header.
    bool is_moved() { return message_.provenance() == Provenance::moved || is_dead_letter(); }

private:
    const Message& message_;
    /// The headers are indexed after a few scans.
    int scans_ = 0;
    std::map<ByteView, amqp::FieldValue> index_;
    /// These are the last ID that was hashed, and its hash.
    const char* hashed_ = nullptr;
    DeduplicationKey key_{};
};

}  // namespace lvt::broker
