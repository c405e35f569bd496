// Deletion protection of virtual hosts. The flag is a hidden global parameter, so it is stored and
// replicated as those are. Its name is frozen:
//   0 "protected" 0 VIRTUAL HOST
#pragma once

#include "broker/core/topology/topology.h"

#include <optional>

namespace lvt::broker {

inline constexpr ByteView kProtectionPrefix("\0protected\0", 11);

/// Returns the virtual host that a global parameter protects, if it is such a parameter.
inline std::optional<ByteView> protected_vhost(ByteView parameter) {
    if (!parameter.starts_with(kProtectionPrefix)) return std::nullopt;
    return parameter.substr(kProtectionPrefix.size());
}

inline bool is_protected(const Topology& topology, ByteView vhost) {
    return topology.global_parameters().contains(Bytes(kProtectionPrefix).append(vhost));
}

inline Bytes protection_refusal(ByteView vhost) {
    return "Refusing to delete virtual host '" + Bytes(vhost) +
           "' because it is protected from deletion";
}

/// Returns the command that turns the protection on or off.
inline MetadataCommand set_protection(ByteView vhost, bool on) {
    Bytes name = Bytes(kProtectionPrefix).append(vhost);
    if (on) return PutGlobalParameter{std::move(name), "true"};
    return DeleteGlobalParameter{std::move(name)};
}

}  // namespace lvt::broker
