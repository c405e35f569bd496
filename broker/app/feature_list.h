// Lists the features of the broker.
#pragma once

#include "broker/config/feature.h"

namespace lvt::broker {

/// Installs the built-in features, and the `extra` ones of a test. Each entry into the broker calls
/// it before it reads a configuration. Only the first call has an effect.
void install_built_in_features(std::span<const Feature* const> extra = {});

}  // namespace lvt::broker
