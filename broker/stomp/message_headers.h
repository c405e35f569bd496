// Translates between the headers of a STOMP message and AMQP's properties, as RabbitMQ does.
#pragma once

#include "broker/stomp/codec.h"

namespace lvt::broker::stomp {

/// Returns the properties of a SEND in wire form. `reply_queue` replaces `reply-to` unless empty.
[[nodiscard]] Checked<Bytes> properties_of(const Frame& frame, ByteView reply_queue);

/// Appends the headers of a MESSAGE that come from its properties. It leaves out AMQP headers that
/// would shadow one of STOMP's own, and values that STOMP cannot express.
void append_property_headers(Bytes& out, ByteView properties);

/// Returns the error for a header whose value is not what `expected` describes.
[[nodiscard]] Problem unusable_header(ByteView name, ByteView expected);

}  // namespace lvt::broker::stomp
