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

/// Changes the fields of `user` that the request has, and stores it.
void store_user(const CallPtr& call, PutUser user, Require require) {
    json::array warnings;
    if (const json::value* const tags = call->body.if_contains("tags"))
        user.tags = parse_tags(*tags);
    if (const auto password = call->text_field("password")) {
        const auto hash =
            hash_new_password(*password, call->api.options.passwords, call->api.random);
        if (hash.has_error()) return call->unavailable(hash.error().message);
        user.password_hash = *hash;
    } else if (const auto hash = call->text_field("password_hash")) {
        // As rabbitmqctl does, this accepts any text as a hash. No password matches such a text.
        const bool is_hash = is_storable_hash(*hash, {});
        user.password_hash = is_hash ? *hash : Bytes();
        if (!is_hash) warnings.emplace_back("that is not a password hash, so no password logs in");
    }
    call->administer(
        ChangeDefinitions{{std::move(user)}, require},
        [call, warnings](const AdminReply&) { call->value(json::object{{"warnings", warnings}}); });
}

void create_user(const CallPtr& call) {
    store_user(call, {call->names[0], {}, {}}, Require::absent);
}

void change_user(const CallPtr& call) {
    const User* const user = call->topology().find_user(call->names[0]);
    if (!user) return call->not_found();
    store_user(call, {user->name, user->password_hash, user->tags}, Require::present);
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
    {Verb::post, "/ctl/users/{user}", Access::socket, create_user},
    {Verb::put, "/ctl/users/{user}", Access::socket, change_user},
    {Verb::put, "/ctl/users/{user}/limits", Access::socket, add_user_limits},
    {Verb::del, "/ctl/users/{user}/limits", Access::socket, clear_user_limits},
    {Verb::post, "/ctl/users/{user}/login", Access::socket, try_login},
};

}  // namespace

std::span<const Endpoint> access_routes() { return kAccessRoutes; }

}  // namespace lvt::broker
