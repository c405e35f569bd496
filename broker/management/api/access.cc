// Who may ask what: logins, tags, and pages of other origins.
#include "broker/core/topology/topology.h"
#include "broker/management/api/decided_rights.h"
#include "broker/management/api/http_login.h"
#include "broker/management/api/management_api.h"
#include "protocol/base/base64.h"
#include "protocol/base/text.h"
#include "protocol/http/path.h"

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr const char* kRealm = "Basic realm=\"RabbitMQ Management\"";

void ask_for_login(const CallPtr& call) { call->done(401, {{"www-authenticate", kRealm}}); }

bool is_change(http::Verb verb) {
    return verb != http::Verb::get && verb != http::Verb::head && verb != http::Verb::options;
}

bool is_allowed(const ApiOptions& options, std::string_view origin) {
    return std::any_of(
        options.cors_origins.begin(), options.cors_origins.end(), [&](const std::string& one) {
            return one == "*" || one == origin;
        });
}

/// "https://Host:443" -> "host"
std::string host_of(std::string_view authority, std::string_view scheme) {
    std::string host(authority);
    for (char& octet : host)
        if (octet >= 'A' && octet <= 'Z') octet = static_cast<char>(octet - 'A' + 'a');
    const std::string_view port = scheme == "https" ? ":443" : ":80";
    if (host.ends_with(port)) host.erase(host.size() - port.size());
    return host;
}

/// Behind a proxy the host that the browser knows is in a header of the proxy's; no page of another origin can set one without being asked about
/// it before (CORS).
bool is_same_origin(std::string_view origin, const http::Request& request) {
    const std::size_t scheme = origin.find("://");
    if (scheme == std::string_view::npos) return false;
    const std::string_view word = origin.substr(0, scheme);
    const std::string host = host_of(origin.substr(scheme + 3), word);
    const std::string_view forwarded = request.header("x-forwarded-host");
    return host == host_of(request.header("host"), word) ||
           host == host_of(forwarded.substr(0, forwarded.find(',')), word);
}

}  // namespace

void authenticate(const CallPtr& call, std::function<void()> proceed) {
    const Topology& topology = call->api.core.topology();
    const std::optional<MemberRequest>& member = call->for_member;
    const std::string_view header = call->request.header("authorization");
    if (member ? member->owner : header.empty() && call->request.trusted) {
        call->visitor = Visitor::the_owner();
        return proceed();
    }
    if (member) {
        // It has logged in there; here it may be gone already.
        if (!member->rights && !topology.find_user(member->user))
            return call->refuse_login("Login failed");
        call->visitor = Visitor::of({member->user, member->rights}, topology);
        return proceed();
    }
    if (call->api.options.no_passwords && !bearer_token(call->request))
        return call->refuse("HTTP access denied: basic auth disabled");
    if (header.empty()) return ask_for_login(call);
    auto done = [call, &topology, proceed = std::move(proceed)](const LoginResult& login) {
        if (!login.principal) {
            ++call->api.attempts->failed;
            if (login.is_unavailable) return call->fail(503, "service_unavailable", login.refusal);
            return call->refuse_login(login.refusal);
        }
        call->visitor = Visitor::of(*login.principal, topology);
        ask_for_own_vhost(call, proceed);
    };
    log_in(call->api.authenticator, call->request, call->api.log, std::move(done));
}

bool authorise(const CallPtr& call, Access access) {
    const Visitor& visitor = call->visitor;
    const auto check = [&](bool granted, const char* reason) {
        if (!granted) call->refuse(reason);
        return granted;
    };
    // Whether there is such a virtual host is told later.
    const bool enters = call->vhost.empty() || !call->find_vhost() || visitor.administrator ||
                        call->may_enter(call->vhost);
    if (access == Access::open) return true;
    if (access == Access::socket || access == Access::members) {
        const bool is_member = access == Access::members && call->for_member && visitor.owner;
        if (call->is_from_socket() || is_member) return true;
        call->not_found();
        return false;
    }
    if (!check(visitor.manager, "Not management user")) return false;
    switch (access) {
        case Access::open:
        case Access::socket:
        case Access::members:
        case Access::manager:
            return true;
        case Access::monitor:
            return check(visitor.monitor, "Not monitor user");
        case Access::administrator:
            return check(visitor.administrator, "Not administrator user");
        case Access::vhost:
            return check(enters, "User not authorised to access virtual host");
        case Access::visible_vhost:
            return check(enters || visitor.monitor, "User not authorised to access virtual host");
        case Access::policymaker:
            return check(visitor.policymaker && enters, "User not authorised to access object");
    }
    return false;
}

void take_login_of_query(http::Request& request) {
    const http::Query query(request.target);
    const auto login = query.find("auth");
    if (!login || !request.header("authorization").empty()) return;
    request.headers.emplace_back("authorization", "Basic " + std::string(*login));
}

void take_login_of_form(http::Request& request) {
    const http::Query form("?" + request.body);
    const auto user = form.find("username");
    if (!user) return;
    std::erase_if(request.headers, [](const auto& one) {
        return equal_ignoring_case(one.first, "authorization");
    });
    const std::string login = std::string(*user).append(":").append(form.text("password"));
    request.headers.emplace_back("authorization", "Basic " + base64_encoded(login));
}

http::Headers cors_headers(const ApiOptions& options, const http::Request& request) {
    const std::string_view origin = request.header("origin");
    http::Headers headers{{"vary", "origin"}};
    if (origin.empty() || !is_allowed(options, origin)) return headers;
    headers.emplace_back("access-control-allow-origin", origin);
    headers.emplace_back("access-control-allow-credentials", "true");
    if (request.verb != http::Verb::options) return headers;
    headers.emplace_back("access-control-allow-methods", "HEAD, GET, PUT, POST, DELETE, OPTIONS");
    headers.emplace_back("access-control-max-age", std::to_string(options.cors_max_age_s));
    const std::string_view asked = request.header("access-control-request-headers");
    if (!asked.empty()) headers.emplace_back("access-control-allow-headers", asked);
    return headers;
}

bool is_forged(const ApiOptions& options, const http::Request& request) {
    if (!is_change(request.verb)) return false;
    const std::string_view origin = request.header("origin");
    if (!origin.empty() && is_allowed(options, origin)) return false;
    // What the browser itself says of the page, whatever a proxy makes of the host.
    const std::string_view site = request.header("sec-fetch-site");
    if (!site.empty()) return site != "same-origin" && site != "none";
    return !origin.empty() && !is_same_origin(origin, request);
}

}  // namespace lvt::broker
