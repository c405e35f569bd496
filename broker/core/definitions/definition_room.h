// Checks that an operator's change of definitions fits into this node's memory.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/context/core_context.h"

#include <optional>

namespace lvt::broker {

/// Returns why the request is refused, or nothing. It depends on this node's settings, so it must
/// not be called for a committed change. The broker's own records, such as the progress of a link,
/// are never refused.
std::optional<AdminReply> check_room(const CoreContext& core, const ChangeDefinitions& request);
/// Does the same for an import, which is known to add `added_bytes`.
std::optional<AdminReply> check_room(
    const CoreContext& core, const ChangeDefinitions& request, std::uint64_t added_bytes);

}  // namespace lvt::broker
