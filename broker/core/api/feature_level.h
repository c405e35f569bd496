// FeatureLevel: the version by whose rules an entry of the definitions' log is applied.
#pragma once

#include <cstdint>

namespace lvt::broker {

/// A cluster's level is part of its metadata, and rises with the first entry that a newer version
/// writes. So old entries are replayed as their version applied them. The values are frozen.
enum class FeatureLevel : std::uint8_t {
    v0_2,  // This is also the level of version 0.1.0.
    v0_3,
    v0_4,
    v0_5,
    v0_6,
    v0_7,
};

/// This is the level of the entries that this build writes.
inline constexpr FeatureLevel kFeatureLevel = FeatureLevel::v0_7;

}  // namespace lvt::broker
