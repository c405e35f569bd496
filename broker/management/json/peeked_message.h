// A message as `rabbitmq-queues peek` shows it.
#pragma once

#include "broker/core/message/message_preview.h"

#include <boost/json/array.hpp>

namespace lvt::broker {

/// [[KEY, VALUE], ...] in RabbitMQ's order: properties, where it was published, the first octets of its payload, headers.
[[nodiscard]] boost::json::array peeked_fields(const MessagePreview& seen);

}  // namespace lvt::broker
