// Decides which listeners the optional protocols get.
#pragma once

#include "broker/config/keys/key_rules.h"
#include "broker/config/load/plugins.h"

namespace lvt::broker {

/// Completes the protocols in the draft's Config, which must have its `tls`. Fails with
/// `invalid`, and one line per reason, if a listener cannot be opened as it is configured.
[[nodiscard]] Result<void> finish_protocols(
    Draft& draft, const PluginNames& plugins, bool ephemeral);

}  // namespace lvt::broker
