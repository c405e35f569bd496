// Values of the core as JSON, in the forms of rabbitmqctl's JSON formatter.
#pragma once

#include "protocol/amqp/table.h"
#include "protocol/base/bytes.h"

#include <boost/json/array.hpp>
#include <boost/json/string.hpp>
#include <boost/json/value.hpp>

#include <string>
#include <vector>

namespace lvt::broker {

/// JSON holds UTF-8 alone: octets that are none become U+FFFD.
/// They become '?' where U+FFFD would make a short string longer than 255 bytes.
[[nodiscard]] boost::json::string json_text(ByteView bytes);

/// JSON has only finite numbers, so the others become "NaN", "Infinity" and "-Infinity".
[[nodiscard]] boost::json::value json_real(double number);

/// [[NAME, TYPE, VALUE], ...], the types by RabbitMQ's names. The elements of an array are [TYPE, VALUE]; a byte array that is no text is the
/// list of its octets.
[[nodiscard]] boost::json::array json_table(amqp::TableView table);
[[nodiscard]] boost::json::array json_table(const amqp::Table& table);

/// Returns an array of the strings, each converted as by json_text().
[[nodiscard]] boost::json::array json_texts(const std::vector<std::string>& strings);

}  // namespace lvt::broker
