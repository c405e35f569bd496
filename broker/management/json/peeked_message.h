// Formats a message as `rabbitmq-queues peek` shows it.
#pragma once

#include "broker/core/message/message_preview.h"

#include <boost/json/array.hpp>

namespace lvt::broker {

/// Returns [[KEY, VALUE], ...] in RabbitMQ's order: the properties, the routing key and exchange,
/// the first bytes of the payload, and the headers.
[[nodiscard]] boost::json::array peeked_fields(const MessagePreview& seen);

}  // namespace lvt::broker
