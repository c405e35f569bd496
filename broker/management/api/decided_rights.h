// Asks a visitor's AccessDecider, because controllers check permissions without waiting.
#pragma once

#include "broker/auth/access.h"
#include "broker/management/api/call.h"

namespace lvt::broker {

/// Adds the permissions that are granted to Visitor::rights, and then calls `proceed`. They hold
/// for this call, also on other members. A visitor without a decider proceeds at once.
void ask_decider(
    const CallPtr& call, const std::vector<AccessQuestion>& questions,
    std::function<void()> proceed);

/// Does the same for the virtual hosts that the call may concern.
void ask_for_vhosts(const CallPtr& call, std::function<void()> proceed);

}  // namespace lvt::broker
