// The form in which a principal's own rights go to another member:
//
//   {"tags": [tag], "permissions": [[vhost, configure, write, read]],
//    "topics": [[vhost, exchange, write, read]]}
//
// The rights of a token also have "grants": {"configure": G, "write": G, "read": G}, where G is
// [[vhost, name]] or [[vhost, name, routing key]].
#pragma once

#include "broker/auth/permissions.h"

#include <boost/json/value.hpp>

#include <memory>

namespace lvt::broker {

[[nodiscard]] boost::json::value rights_json(const Rights& rights);
/// Returns null if the value is malformed.
[[nodiscard]] std::shared_ptr<const Rights> rights_from_json(const boost::json::value& value);

}  // namespace lvt::broker
