#include "broker/core/methods/logins.h"

#include "broker/auth/principal.h"
#include "broker/core/context/access_waits.h"
#include "broker/core/context/core_context.h"
#include "broker/core/context/session_events.h"
#include "broker/core/context/session_state.h"
#include "broker/core/methods/revocations.h"
#include "protocol/base/bytes.h"
#include "protocol/base/log_text.h"

#include <fmt/format.h>

#include <utility>

namespace lvt::broker {
namespace {

/// Checks the result of connection.update-secret for an open connection.
/// Returns why the session cannot continue with this result, or an empty string.
Bytes renewal_refusal(
    const CoreContext& core, const SessionState& session, const LoginResult& result) {
    if (!result.principal) return result.refusal.empty() ? "invalid credentials" : result.refusal;
    if (result.principal->user != session.user)
        return fmt::format("the new secret is that of user '{}'", log_text(result.principal->user));
    // A backend that decides the permissions has opened the virtual host, and not the token.
    if (!result.principal->decider &&
        !core.topology.rights_of(*result.principal).opens(session.vhost->name()))
        return fmt::format("the new secret gives no access to vhost '{}'", session.vhost->name());
    return {};
}

}  // namespace

void Logins::perform(LaneIndex lane, Login& command) {
    LoginRequest& request = *command.request;
    const SessionId id = command.session;
    if (request.principal || request.owner || request.internal)
        return decide(lane, id, request, {request.principal.value_or(Principal{request.user})});
    LoginAttempt attempt{
        request.user, std::move(request.password), request.loopback, request.by_certificate};
    attempt.is_token = request.is_renewal;
    attempt.client_id = std::move(request.client_id);
    attempt.vhost = std::move(request.vhost);
    core_.output.logins.push_back({lane, id, std::move(attempt)});
    pending_.emplace(std::tuple(lane, id.slot, id.epoch), std::move(command.request));
}

void Logins::on_result(LaneIndex lane, SessionId id, LoginResult result) {
    auto pending = pending_.extract({lane, id.slot, id.epoch});
    if (pending.empty()) return;
    if (pending.mapped()->is_renewal) return renew(lane, id, std::move(result));
    decide(lane, id, *pending.mapped(), std::move(result));
}

void Logins::renew(LaneIndex lane, SessionId id, LoginResult result) {
    SessionState* const session = sessions_.find(lane, id);
    if (!session || session->closing || !session->vhost) return;
    LoginDecided decided{id};
    *decided.reason = renewal_refusal(core_, *session, result);
    decided.accepted = decided.reason->empty();
    if (decided.accepted) {
        forget(lane, id);
        static_cast<Principal&>(*session) = std::move(*result.principal);
        if (session->decider && !session->access) session->access = std::make_shared<AccessWaits>();
        if (session->expires_at)
            expiries_[{*session->expires_at, session->number}] = {lane, id, {}};
        decided.impersonator = core_.topology.rights_of(*session).has_tag(kImpersonatorTag);
        session->is_impersonator = decided.impersonator;
        revocations_.enforce(*session);
    } else {
        decided.is_unavailable = result.is_unavailable;
        session->closing = true;
    }
    core_.effects(lane).push_back(std::move(decided));
}

void Logins::decide(LaneIndex lane, SessionId id, LoginRequest& request, LoginResult result) {
    // The record may have been deleted since the principal was authenticated.
    if (result.principal && !result.principal->rights && !request.owner &&
        !core_.topology.find_user(result.principal->user))
        result.principal.reset();
    LoginDecided decided{id, result.principal.has_value()};
    if (result.principal) {
        SessionState& session = sessions_.add(lane, id);
        static_cast<Principal&>(session) = std::move(*result.principal);
        if (session.decider) session.access = std::make_shared<AccessWaits>();
        session.protocol = request.protocol;
        session.traits = request.traits;
        session.origin_node = std::move(request.origin_node);
        session.mechanism = request.mechanism;
        session.peer = request.peer;
        session.local = request.local;
        session.stats =
            request.stats ? std::move(request.stats) : std::make_shared<const ConnectionStats>();
        session.connected_at = core_.now.wall;
        session.internal = request.internal;
        session.owner = request.owner;
        session.renounces_monitoring = request.renounces_monitoring;
        if (session.expires_at) expiries_[{*session.expires_at, session.number}] = {lane, id, {}};
        *decided.user = request.user = session.user;
        decided.is_renewable = session.is_renewable;
        decided.impersonator =
            !request.renounces_impersonator &&
            (request.owner || core_.topology.rights_of(session).has_tag(kImpersonatorTag));
        session.is_impersonator = decided.impersonator;
    } else {
        *decided.reason = result.refusal.empty() ? "invalid credentials" : result.refusal;
        decided.is_unavailable = result.is_unavailable;
    }
    if (!request.internal)
        ++(decided.accepted ? core_.stats.auth_attempts_succeeded
                            : core_.stats.auth_attempts_failed);
    log_login_event(core_.events, request, *decided.reason);
    core_.effects(lane).push_back(std::move(decided));
}

void Logins::forget(LaneIndex lane, SessionId id) {
    pending_.erase({lane, id.slot, id.epoch});
    const SessionState* const session = sessions_.find(lane, id);
    if (session && session->expires_at) expiries_.erase({*session->expires_at, session->number});
}

void Logins::close_expired() {
    while (!expiries_.empty() && expiries_.begin()->first.first <= core_.now.wall) {
        const ChannelKey key = expiries_.extract(expiries_.begin()).mapped();
        if (SessionState* const session = sessions_.find(key.lane, key.session))
            sessions_.force_close(*session, "the credentials have expired");
    }
}

}  // namespace lvt::broker
