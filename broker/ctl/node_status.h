// `status`: the broker's answer, shown as rabbitmqctl shows it.
#pragma once

#include "broker/ctl/ctl_options.h"

#include <boost/json/object.hpp>

#include <ostream>
#include <string>
#include <vector>

namespace lvt::broker {

/// RabbitMQ's field names; what only Leveret has comes behind them.
[[nodiscard]] boost::json::object rabbitmq_status(const boost::json::object& status);

/// Sections with headings, as rabbitmqctl prints them.
void print_status(std::ostream& out, const boost::json::object& status, const std::string& unit);

/// Returns RabbitMQ's names for the kinds of alarms among these, which have a node and a resource.
[[nodiscard]] boost::json::array alarm_names(const boost::json::array& alarms);
/// Describes each of these alarms, with its node.
[[nodiscard]] std::vector<std::string> alarm_texts(const boost::json::array& alarms);

[[nodiscard]] boost::json::array listeners_of(const boost::json::object& status);
/// Prints one line for each listener.
void print_listeners(std::ostream& out, const boost::json::array& listeners);

/// Returns the unit's size in bytes, or 0 if there is no such unit.
[[nodiscard]] double memory_unit(const std::string& name);
[[nodiscard]] std::string memory_unit_name(const CtlOptions& options);

}  // namespace lvt::broker
