// `status`: the broker's answer, shown as rabbitmqctl shows it.
#pragma once

#include <boost/json/object.hpp>

#include <ostream>
#include <string>
#include <vector>

namespace lvt::broker {

/// RabbitMQ's field names; what only Leveret has comes behind them.
[[nodiscard]] boost::json::object rabbitmq_status(const boost::json::object& status);

/// Sections with headings, as rabbitmqctl prints them.
void print_status(std::ostream& out, const boost::json::object& status);

/// Describes each alarm of the cluster. The text names the node if that is another than this one.
[[nodiscard]] std::vector<std::string> alarm_texts(const boost::json::object& status);

/// What a listener of that protocol is for, in RabbitMQ's words.
[[nodiscard]] std::string listener_purpose(std::string_view protocol);

}  // namespace lvt::broker
