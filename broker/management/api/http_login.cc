#include "broker/management/api/http_login.h"

#include "broker/auth/password_hash.h"
#include "broker/core/topology/topology.h"
#include "broker/http/path.h"
#include "broker/management/api/call.h"
#include "protocol/base/log_text.h"

#include <fmt/format.h>

namespace lvt::broker {

HttpLogin log_in(
    const Topology& topology, const std::set<Bytes>& loopback_users, const http::Request& request,
    LogSink& log) {
    const auto credentials = http::basic_credentials(request.header("authorization"));
    const User* const user = credentials ? topology.find_user(credentials->user) : nullptr;
    // The check takes as long for an unknown user, so that timing reveals no names.
    const bool proved = verify_password(
        credentials ? credentials->password : std::string(), user ? user->password_hash : Bytes());
    if (!user || !proved) {
        if (credentials)
            log.log(
                LogLevel::warning,
                "HTTP access denied: user '{}' - invalid credentials",
                log_text(credentials->user));
        return {nullptr, "Login failed"};
    }
    if (!request.loopback && loopback_users.contains(user->name))
        return {nullptr, "User can only log in via localhost"};
    return {user};
}

std::optional<http::Response> refuse_unless_monitor(
    const Topology& topology, const std::set<Bytes>& loopback_users, const http::Request& request,
    LogSink& log, std::string_view realm) {
    const http::Headers ask{{"www-authenticate", fmt::format("Basic realm=\"{}\"", realm)}};
    if (request.header("authorization").empty()) return http::Response{401, ask};
    const HttpLogin login = log_in(topology, loopback_users, request, log);
    http::Response refusal;
    if (!login.user)
        refusal = json_response(401, error_body("not_authorized", login.refusal));
    else if (!Visitor::of(*login.user).monitor)
        refusal = json_response(401, error_body("not_authorised", "Not monitor user"));
    else
        return std::nullopt;
    refusal.headers = ask;
    return refusal;
}

}  // namespace lvt::broker
