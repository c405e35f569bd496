// Prints a table as rabbitmq-queues does: with a box around each cell, in Unicode line characters.
#pragma once

#include <ostream>
#include <string>
#include <vector>

namespace lvt::broker {

/// Prints nothing if there are no rows. Every row must be as long as `titles`.
void print_boxed(
    std::ostream& out, const std::vector<std::string>& titles,
    const std::vector<std::vector<std::string>>& rows);

}  // namespace lvt::broker
