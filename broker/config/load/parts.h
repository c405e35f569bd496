// Tells whether a key belongs to a part of the broker that a configuration leaves off, such as a
// protocol without a listener, or a login backend that auth_backends does not name.
#pragma once

#include "broker/config/config.h"
#include "broker/config/load/plugins.h"

#include <string_view>

namespace lvt::broker {

/// `config` must be complete. `plugins` are the enabled ones.
[[nodiscard]] bool is_of_unused_part(
    std::string_view key, const Config& config, const PluginNames& plugins);

}  // namespace lvt::broker
