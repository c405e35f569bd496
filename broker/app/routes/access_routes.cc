// These routes create a user or change a part of one, and try a login. PUT /users/NAME cannot do
// that, because it replaces the whole user.
#include "broker/app/routes/node_operations.h"
#include "broker/management/json/admin_operations.h"
#include "broker/management/json/table_json.h"

namespace lvt::broker {

using http::Verb;

namespace json = boost::json;

namespace {

using Require = ChangeDefinitions::Require;

/// Changes the fields of the user that the request has. `hash` is that of the request's password.
void store_user(const CallPtr& call, Require require, const std::optional<Bytes>& hash) {
    PutUser user{call->names[0], {}, {}};
    if (require == Require::present) {
        const User* const known = call->topology().find_user(user.name);
        if (!known) return call->not_found();
        user = {known->name, known->password_hash, known->tags};
    }
    json::array warnings;
    if (const json::value* const tags = call->body.if_contains("tags"))
        user.tags = parse_tags(*tags);
    if (hash) {
        // As rabbitmqctl does, this accepts any text as a hash. No password matches such a text.
        const bool is_hash = is_storable_hash(*hash, {});
        user.password_hash = is_hash ? *hash : Bytes();
        if (!is_hash) warnings.emplace_back("that is not a password hash, so no password logs in");
    }
    call->administer(
        ChangeDefinitions{{std::move(user)}, require},
        [call, warnings](const AdminReply&) { call->value(json::object{{"warnings", warnings}}); });
}

template <Require kRequire>
void hash_and_store_user(const CallPtr& call) {
    const auto password = call->text_field("password");
    if (!password) return store_user(call, kRequire, call->text_field("password_hash"));
    if (const std::string fault = call->api.options.passwords.fault_of(*password); !fault.empty())
        return call->unavailable(fault);
    call->hash(*password, [call](const Bytes& hash) { store_user(call, kRequire, hash); });
}

/// Sets all limits of the request or none of them. The user keeps the others.
void add_user_limits(const CallPtr& call) {
    const User* const user = call->topology().find_user(call->names[0]);
    if (!user) return call->not_found();
    const json::value* const given = call->body.if_contains("limits");
    if (!given || !given->is_object()) return call->bad_request("the limits must be a JSON object");
    std::optional<amqp::Table> limits = call->table_field("limits");
    if (!limits) return;
    for (const auto& [name, value] : user->limits.view())
        if (!limits->find(name)) limits->add_value(name, value);
    call->put({PutLimits{true, user->name, std::move(*limits)}}, true);
}

void clear_user_limits(const CallPtr& call) {
    call->put({PutLimits{true, call->names[0], {}}}, true);
}

void try_login(const CallPtr& call) {
    call->api.authenticator.check(
        {call->names[0], string_field(call->body, "password"), true},
        [call](const LoginResult& login) {
            login.principal ? call->done(204) : call->refuse_login(login.refusal);
        });
}

constexpr Endpoint kAccessRoutes[] = {
    {Verb::post, "/ctl/users/{user}", Access::socket, hash_and_store_user<Require::absent>},
    {Verb::put, "/ctl/users/{user}", Access::socket, hash_and_store_user<Require::present>},
    {Verb::put, "/ctl/users/{user}/limits", Access::socket, add_user_limits},
    {Verb::del, "/ctl/users/{user}/limits", Access::socket, clear_user_limits},
    {Verb::post, "/ctl/users/{user}/login", Access::socket, try_login},
};

}  // namespace

std::span<const Endpoint> access_routes() { return kAccessRoutes; }

}  // namespace lvt::broker
