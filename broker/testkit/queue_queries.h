// The calls that look at one queue: its messages, and its consumers. Neither changes anything.
#pragma once

#include "broker/testkit/kit_state.h"

#include <boost/json/object.hpp>

namespace lvt::testkit {

/// See Kit::messages().
Answer list_messages(KitState& kit, const boost::json::object& object);
/// See Kit::consumers().
Answer await_consumers(KitState& kit, const boost::json::object& object);

}  // namespace lvt::testkit
