// Warns of the settings of a file that have no effect, because another source wins.
#pragma once

#include "broker/config/keys/key_rules.h"

namespace lvt::broker {

/// As in RabbitMQ, a list among the terms replaces that of rabbitmq.conf. If their entries were
/// merged, a backend that the operator has dropped would still admit its users.
void drop_replaced_lists(std::vector<Assignment>& given, std::vector<std::string>& warnings);

/// A variable that an image or a shell has set wins against a file, where nobody would look for it.
void report_overrides(const std::vector<Assignment>& given, std::vector<std::string>& warnings);

}  // namespace lvt::broker
