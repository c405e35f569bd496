// The report of deprecated features, as the HTTP API and ctl show it.
#pragma once

#include "broker/core/core.h"

#include <boost/json/object.hpp>

#include <string_view>
#include <vector>

namespace lvt::broker {

/// Returns a row for each feature, with the fields that RabbitMQ has.
[[nodiscard]] std::vector<boost::json::object> deprecated_feature_rows(const Core& core);

/// Returns a row for each feature and each client that has used it since this node started.
[[nodiscard]] std::vector<boost::json::object> deprecated_use_rows(
    const Core& core, std::string_view node);

}  // namespace lvt::broker
