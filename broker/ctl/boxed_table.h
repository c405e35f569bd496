// Prints a table as rabbitmq-queues does: with a box around each cell, in Unicode line characters.
#pragma once

#include "broker/ctl/ctl_output.h"

#include <ostream>
#include <string>
#include <vector>

namespace lvt::broker {

/// Prints nothing if there are no rows. Every row must be as long as `titles`.
void print_boxed(
    std::ostream& out, const std::vector<std::string>& titles,
    const std::vector<std::vector<std::string>>& rows);

/// Works like print_rows(), but draws boxes if the formatter is the table. An array in a cell
/// becomes an Erlang tuple, such as {nodedown,rabbit@h}.
void print_boxed_rows(
    std::ostream& out, const boost::json::array& rows, const std::vector<std::string>& titles,
    const CtlOptions& options);

}  // namespace lvt::broker
