// Converts a JSON object, such as the arguments in a definition, to an AMQP table.
#pragma once

#include "protocol/amqp/table.h"
#include "protocol/base/result.h"

#include <boost/json/value.hpp>

namespace lvt::broker {

/// Fails with `invalid` if the value is no object, or nests deeper than amqp::kNestingMax.
[[nodiscard]] Result<amqp::Table> table_of(const boost::json::value& value);

}  // namespace lvt::broker
