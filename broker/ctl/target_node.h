// Checks `-n NODE` against the broker that answers. The data directory selects the broker, so
// without this check a command that is meant for another node would act on the local one.
#pragma once

#include "broker/ctl/control_client.h"
#include "broker/ctl/ctl_options.h"

#include <optional>
#include <string>

namespace lvt::broker {

/// Returns the error message if -n names another node than `answering`, the broker behind `client`.
/// The name may have that node's host or any name of this machine, unless another member of the
/// cluster matches it better.
[[nodiscard]] std::optional<std::string> wrong_target(
    const CtlOptions& options, const std::string& answering, const ControlClient& client);

}  // namespace lvt::broker
