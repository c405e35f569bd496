// Event: one entry of the record.
#pragma once

#include "broker/core/message/message.h"

#include <boost/json/object.hpp>

#include <cstdint>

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

/// Adds the message's `properties`, `body` and `body_encoding`.
void put_message(boost::json::object& out, const broker::Message& message);
/// Returns " key=value" for each field.
Bytes fields_text(const boost::json::object& fields);

}  // namespace lvt::testkit
