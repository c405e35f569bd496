// ManagementApi: RabbitMQ's HTTP API. It finds the controller for a request, and lets it run on the core's thread once the user has proved to be
// who it says and may ask that.
#pragma once

#include "broker/management/api/call.h"
#include "protocol/http/path.h"

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

/// What a user needs for a call: all but the first want a tag, which one or any; administrators have them all.
enum class Access : unsigned char {
    open,           // no login
    manager,        // any
    monitor,        // monitoring
    administrator,  // administrator
    vhost,          // any, and permissions in the virtual host
    visible_vhost,  // as vhost, or monitoring
    policymaker,    // policymaker, and permissions in the virtual host
    socket,         // a client of the control socket
    members,        // that, or another member
};

/// What a body holds: parsed before the call runs.
enum class Body : unsigned char {
    object,
    login_form,   // URL-encoded, with `username` and `password`
    definitions,  // of the whole broker, or of the virtual host that the path names
};

/// One verb on one path. A place named {vhost} stands for a virtual host that must exist.
struct Endpoint {
    http::Verb verb;
    std::string_view path;  // behind /api
    Access access;
    void (*run)(const CallPtr& call);
    Body body = Body::object;
};

class ManagementApi final : public http::Handler {
public:
    /// It must outlive the calls that it has begun, and the endpoints must outlive it.
    ManagementApi(Api api, const std::vector<std::span<const Endpoint>>& controllers);

    // The server's thread.
    /// Long bodies come from users who may do what they ask.
    void admit(http::Request head, std::function<void()> proceed, http::Respond refuse) override;
    void handle(http::Request request, http::Respond respond) override;

    /// Any thread: what another member asks for its user, of this node alone.
    void answer_member(MemberRequest question, http::Respond respond);

private:
    struct Choice {
        const Endpoint* endpoint = nullptr;
        /// Which of its places is the virtual host; -1: none.
        int vhost_place = -1;
    };
    using Path = std::map<http::Verb, Choice>;

    struct Found {
        const Choice* choice;
        /// What stands in the places of the path.
        std::vector<std::string> names;
    };

    void add(const Endpoint& endpoint);
    /// Nothing: there is no endpoint, and the client has been answered.
    std::optional<Found> find(const http::Request& request, const http::Respond& respond) const;
    /// What every answer to this request says of itself.
    http::Respond with_policy(const http::Request& request, http::Respond respond) const;
    /// False: it asks for something else.
    bool show_page(const http::Request& request, const http::Respond& respond) const;
    bool handle_outside_api(std::string_view path, const http::Respond& respond) const;
    /// `fault`: of the request, told to those who may ask.
    void begin(CallPtr call, const Choice& choice, http::MakeResponse fault = nullptr);

    const Api api_;
    http::Router router_;
    std::vector<Path> paths_;
    /// By their patterns, whatever the names of the places.
    std::map<std::string, std::size_t> known_paths_;
};

/// Sets the call's visitor and calls `proceed`, now or later, or else answers the client.
void authenticate(const CallPtr& call, std::function<void()> proceed);
/// Core's thread. False: the client has been told why not.
bool authorise(const CallPtr& call, Access access);

/// A browser that saves a file sends no headers of a page's: RabbitMQ's page puts the login into the address, as `auth`.
void take_login_of_query(http::Request& request);

/// Turns the body of a login form into an Authorization header.
void take_login_of_form(http::Request& request);

/// Headers that let pages of other origins see the answer; see ApiOptions::cors_origins.
http::Headers cors_headers(const ApiOptions& options, const http::Request& request);
/// A page of another origin, not allowed, asks for a change (cross-site request forgery).
bool is_forged(const ApiOptions& options, const http::Request& request);

}  // namespace lvt::broker
