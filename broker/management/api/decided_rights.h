// Asks a visitor's AccessDecider, because controllers check permissions without waiting.
#pragma once

#include "broker/auth/access.h"
#include "broker/management/api/call.h"

namespace lvt::broker {

/// Adds the permissions that are granted to Visitor::rights, and then calls `proceed`. They hold
/// for this call, also on other members. A visitor without a decider proceeds at once. If the
/// backend fails, the call is answered with 503 instead.
void ask_decider(
    const CallPtr& call, const std::vector<AccessQuestion>& questions,
    std::function<void()> proceed);

/// Does the same for access to those of the virtual hosts that exist.
void ask_for_vhosts(
    const CallPtr& call, const std::vector<Bytes>& vhosts, std::function<void()> proceed);

/// Does the same for the virtual host in the call's path, if any. It must follow the login.
void ask_for_own_vhost(const CallPtr& call, std::function<void()> proceed);

using Controller = void (*)(const CallPtr& call);

/// Asks for all virtual hosts, unless the call has its own or `is_exempt`, and runs the controller.
void ask_for_all_vhosts(const CallPtr& call, bool is_exempt, Controller run);

/// A route without a virtual host needs this wrapper if its controller calls Call::open_vhosts().
template <Controller kRun>
void with_open_vhosts(const CallPtr& call) {
    ask_for_all_vhosts(call, call->visitor.administrator, kRun);
}

/// It needs this one if the controller calls Call::visible_vhosts() or Call::may_see().
template <Controller kRun>
void with_visible_vhosts(const CallPtr& call) {
    ask_for_all_vhosts(call, call->visitor.monitor, kRun);
}

}  // namespace lvt::broker
