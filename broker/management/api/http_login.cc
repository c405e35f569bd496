#include "broker/management/api/http_login.h"

#include "broker/http/path.h"
#include "broker/management/api/call.h"
#include "protocol/base/log_text.h"

#include <fmt/format.h>

namespace lvt::broker {

void log_in(
    Authenticator& authenticator, const http::Request& request, LogSink& log, LoginDone done) {
    const auto credentials = http::basic_credentials(request.header("authorization"));
    if (!credentials) return done({std::nullopt, "Login failed"});
    authenticator.check(
        {credentials->user, credentials->password, request.loopback},
        [&log, user = credentials->user, done = std::move(done)](LoginResult result) {
            if (result.principal) return done(std::move(result));
            if (result.refusal == kOnlyFromLoopback)
                return done({std::nullopt, "User can only log in via localhost"});
            log.log(
                LogLevel::warning,
                "HTTP access denied: user '{}' - {}",
                log_text(user),
                result.refusal);
            done({std::nullopt, "Login failed"});
        });
}

void admit_monitor(
    Authenticator& authenticator, const Topology& topology, const http::Request& request,
    LogSink& log, std::string_view realm, http::Respond refuse, std::function<void()> proceed) {
    const auto reject = [refuse = std::move(refuse),
                         ask = fmt::format("Basic realm=\"{}\"", realm)](http::Response response) {
        response.headers = {{"www-authenticate", ask}};
        refuse([response] { return response; });
    };
    if (request.header("authorization").empty()) return reject(http::Response{401});
    auto done = [&topology, reject, proceed = std::move(proceed)](const LoginResult& login) {
        if (!login.principal)
            return reject(json_response(401, error_body("not_authorized", login.refusal)));
        if (!Visitor::of(*login.principal, topology).monitor)
            return reject(json_response(401, error_body("not_authorised", "Not monitor user")));
        proceed();
    };
    log_in(authenticator, request, log, std::move(done));
}

}  // namespace lvt::broker
