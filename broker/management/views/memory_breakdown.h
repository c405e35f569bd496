// The memory of a node in RabbitMQ's categories, for `memory_breakdown` and the HTTP API.
#pragma once

#include <boost/json/object.hpp>

#include <cstdint>

namespace lvt::broker {

class Core;

/// Messages count as `binary`, definitions as `metadata_store`, and the rest of `total_bytes` as
/// `other_proc`. `core` is null for another node, of which only the total is known.
[[nodiscard]] boost::json::object memory_breakdown(std::uint64_t total_bytes, const Core* core);
/// Converts a breakdown to whole percentages. A category that is not empty has at least 1.
[[nodiscard]] boost::json::object as_percentages(const boost::json::object& breakdown);

}  // namespace lvt::broker
