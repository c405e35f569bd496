#include "broker/management/api/http_login.h"

#include "broker/auth/token_text.h"
#include "broker/management/api/call.h"
#include "protocol/base/log_text.h"
#include "protocol/base/text.h"
#include "protocol/http/path.h"

#include <fmt/format.h>

namespace lvt::broker {

std::optional<std::string_view> bearer_token(const http::Request& request) {
    constexpr std::string_view kScheme = "bearer ";
    const std::string_view header = request.header("authorization");
    if (!equal_ignoring_case(header.substr(0, kScheme.size()), kScheme)) return std::nullopt;
    return trimmed(header.substr(kScheme.size()));
}

void log_in(
    Authenticator& authenticator, const http::Request& request, LogSink& log, LoginDone done) {
    if (!authenticator.has_current_users())
        return done(
            {std::nullopt,
             "this node does not reach a majority of its cluster or one of its serving members, "
             "and cannot check a login. Run `leveret ctl node_health_check` on its machine",
             true});
    const std::optional<std::string_view> token = bearer_token(request);
    const auto credentials = token ? http::Credentials{"", std::string(*token)}
                                   : http::basic_credentials(request.header("authorization"));
    if (!credentials) return done({std::nullopt, "Login failed"});
    LoginAttempt attempt{credentials->user, credentials->password, request.loopback};
    attempt.is_token = token.has_value();
    attempt.over_http = true;
    const Bytes user(token ? "(a token)" : loggable_user(credentials->user));
    authenticator.check(
        std::move(attempt), [&log, user, done = std::move(done)](LoginResult result) {
            if (result.principal) return done(std::move(result));
            if (result.refusal == kOnlyFromLoopback)
                return done({std::nullopt, "User can only log in via localhost"});
            log.log(
                LogLevel::warning,
                "HTTP access denied: user '{}' - {}",
                log_text(user),
                result.refusal);
            if (result.is_unavailable) return done({std::nullopt, Bytes(kLoginUnavailable), true});
            done({std::nullopt, "Login failed"});
        });
}

void admit_monitor(
    Authenticator& authenticator, const Topology& topology, const http::Request& request,
    LogSink& log, std::string_view realm, http::Respond refuse, std::function<void()> proceed) {
    const auto reject = [refuse = std::move(refuse),
                         ask = fmt::format("Basic realm=\"{}\"", realm)](http::Response response) {
        if (response.status == 401) response.headers = {{"www-authenticate", ask}};
        refuse([response] { return response; });
    };
    if (request.header("authorization").empty()) return reject(http::Response{401});
    auto done = [&topology, reject, proceed = std::move(proceed)](const LoginResult& login) {
        if (login.is_unavailable)
            return reject(json_response(503, error_body("service_unavailable", login.refusal)));
        if (!login.principal)
            return reject(json_response(401, error_body("not_authorized", login.refusal)));
        if (!Visitor::of(*login.principal, topology).monitor)
            return reject(json_response(401, error_body("not_authorised", "Not monitor user")));
        proceed();
    };
    log_in(authenticator, request, log, std::move(done));
}

}  // namespace lvt::broker
