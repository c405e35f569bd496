// EventFilter selects events. It rejects a filter that no event could match, because a test that
// asserts the absence of such events would always pass.
#pragma once

#include "broker/testkit/event.h"
#include "broker/testkit/request.h"

#include <boost/json/array.hpp>

#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

namespace lvt::testkit {

class EventFilter {
public:
    /// Errors go to the request. `nodes` is the number of the broker's nodes.
    EventFilter(Request& request, std::size_t nodes);

    bool matches(const Event& event) const;
    /// Returns the queues and exchanges that must have existed for an event to match.
    std::vector<Bytes> names() const;
    Bytes to_text() const;

private:
    /// An event matches a condition if it has any of the values.
    std::vector<std::pair<std::string_view, boost::json::array>> conditions_;
};

}  // namespace lvt::testkit
