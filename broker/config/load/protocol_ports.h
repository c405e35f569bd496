// Decides which listeners the optional protocols get. Earlier versions accepted their keys and plugin names
// without effect, so nothing here stops a broker from starting: a problem is a warning, and leaves
// the listeners of its protocol closed.
#pragma once

#include "broker/config/keys/key_rules.h"
#include "broker/config/load/plugins.h"

#include <string_view>

namespace lvt::broker {

/// Returns `fault` as an error, unless the key belongs to such a protocol.
[[nodiscard]] Result<void> reject_value(Draft& draft, std::string_view key, std::string fault);

/// Completes the protocols in the draft's Config, which must have its `tls` and `data_dir`.
void finish_protocols(Draft& draft, const PluginNames& plugins, bool ephemeral);

}  // namespace lvt::broker
