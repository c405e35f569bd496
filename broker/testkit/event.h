// Event: one entry of the record. EventFilter selects events.
#pragma once

#include "broker/core/message/message.h"
#include "broker/testkit/request.h"

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include <string_view>
#include <utility>
#include <vector>

namespace lvt::testkit {

struct Event {
    std::uint64_t number = 0;
    /// These are all other fields, except for the message's properties and body.
    boost::json::object fields;
    /// It is null if the event has no message.
    broker::MessagePtr message;

    /// Returns true if the message was routed to no queue.
    bool is_unrouted() const;
    boost::json::object to_json() const;
    /// Returns one line for people, with the beginning of the body.
    Bytes to_text() const;
};

class EventFilter {
public:
    explicit EventFilter(Request& request);

    bool matches(const Event& event) const;
    Bytes to_text() const;

private:
    std::vector<std::pair<std::string_view, boost::json::array>> conditions_;
};

/// Returns " key=value" for each field.
Bytes fields_text(const boost::json::object& fields);

}  // namespace lvt::testkit
