// /users, /whoami, /user-limits.
#include "broker/auth/password_hash.h"
#include "broker/core/topology/topology.h"
#include "broker/management/api/decided_rights.h"
#include "broker/management/api/row_answer.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/admin_operations.h"
#include "broker/management/json/json_values.h"
#include "broker/management/json/table_json.h"
#include "broker/management/views/definition_rows.h"

namespace lvt::broker {

namespace json = boost::json;
using http::Verb;

namespace {

json::object user_json(const User& user) {
    return {
        {"name", json_text(user.name)},
        {"password_hash", json_text(user.password_hash)},
        {"hashing_algorithm", json_text(hashing_algorithm(user.password_hash))},
        {"tags", json_texts(user.tags)},
        {"limits", json_of(user.limits)}};
}

/// Null: there is none, and the client has been told.
const User* find_named_user(const CallPtr& call) {
    const User* const user = call->api.core.topology().find_user(call->names[0]);
    if (!user) call->not_found();
    return user;
}

/// Those that the user has declared, among what the visitor may see. Nobody is told whether there is such a user.
void list_queues_of_user(const CallPtr& call) {
    answer_rows_of_vhosts<QueueSource>(call, [user = call->names[0]](const QueueEntry& queue) {
        return contents_of(queue).maker == user;
    });
}

void who_am_i(const CallPtr& call) {
    // Old clients look for `administrator`.
    call->object(
        {{"name", json_text(call->visitor.name)},
         {"tags", json_texts(call->visitor.tags)},
         {"is_internal_user", call->visitor.backend.empty()},
         {"administrator", call->visitor.administrator}});
}

/// It sets no cookie, because every request carries its own login.
void confirm_login(const CallPtr& call) { call->value("ok"); }

void list_users(const CallPtr& call) {
    std::vector<json::object> rows;
    for (const auto& [name, user] : call->api.core.topology().users())
        rows.push_back(user_json(user));
    call->list(std::move(rows));
}

void list_users_without_permissions(const CallPtr& call) {
    std::vector<json::object> rows;
    for (const auto& [name, user] : call->api.core.topology().users())
        if (user.permissions.empty()) rows.push_back(user_json(user));
    call->list(std::move(rows));
}

void get_user(const CallPtr& call) {
    if (const User* const user = find_named_user(call)) call->object(user_json(*user));
}

void put_user(const CallPtr& call) {
    if (!call->require({"tags"})) return;
    const auto store = [call](Bytes hash) {
        const Bytes& name = call->names[0];
        call->put(
            {PutUser{name, std::move(hash), parse_tags(call->body.at("tags"), " ")}},
            call->topology().find_user(name) != nullptr);
    };
    const auto hash = call->text_field("password_hash");
    const auto password = call->text_field("password");
    if (hash && password) return call->bad_request("both_password_and_password_hash_are_provided");
    if (hash && !is_storable_hash(*hash, call->text_field("hashing_algorithm").value_or("")))
        return call->bad_request("{not_base64,password_hash}");
    // A user with the empty hash cannot log in with a password.
    if (!password) return store(hash.value_or(""));
    if (!call->api.options.passwords.fault_of(*password).empty())
        return call->bad_request("credential_validation_failed");
    call->hash(*password, store);
}

/// The hash is for PUT /users/NAME with password_hash, and for definitions.
void reply_with_hash(const CallPtr& call, Bytes password) {
    call->hash(std::move(password), [call](const Bytes& hash) {
        call->value(json::object{{"ok", json_text(hash)}});
    });
}

void get_password_hash(const CallPtr& call) { reply_with_hash(call, call->names[0]); }

void post_password_hash(const CallPtr& call) {
    if (!call->require({"password"})) return;
    const json::string* const password = call->body.at("password").if_string();
    if (!password) return call->bad_request("password must be a string");
    reply_with_hash(call, Bytes(*password));
}

void delete_user(const CallPtr& call) {
    if (find_named_user(call)) call->remove(DeleteUser{call->names[0]});
}

void delete_users(const CallPtr& call) {
    if (!call->require({"users"})) return;
    std::vector<MetadataCommand> commands;
    if (const json::array* const all = call->body.at("users").if_array()) {
        for (const json::value& one : *all)
            if (one.is_string()) commands.push_back(DeleteUser{Bytes(one.get_string())});
    }
    call->put(std::move(commands), true);
}

void list_user_limits(const CallPtr& call) {
    call->list(user_limit_rows(call->api.core.topology(), {}));
}

void get_limits(const CallPtr& call) {
    if (find_named_user(call))
        call->list(user_limit_rows(call->api.core.topology(), call->names[0]));
}

void put_user_limit(const CallPtr& call) {
    const User* const user = find_named_user(call);
    if (!user || !call->require({"value"})) return;
    const auto value = call->number_field("value");
    if (!value) return call->bad_request("value must be an integer");
    amqp::Table limits = limits_without(user->limits, call->names[1]);
    // The core refuses an unknown limit, however long its name is.
    limits.add_long(ShortView::cut(call->names[1]), *value);
    call->put({PutLimits{true, user->name, std::move(limits)}}, true);
}

void delete_user_limit(const CallPtr& call) {
    const User* const user = find_named_user(call);
    if (!user) return;
    call->put({PutLimits{true, user->name, limits_without(user->limits, call->names[1])}}, true);
}

constexpr Endpoint kUserEndpoints[] = {
    {Verb::get, "/whoami", Access::manager, who_am_i},
    {Verb::post, "/login", Access::manager, confirm_login, Body::login_form},
    {Verb::get, "/auth/hash_password/{password}", Access::administrator, get_password_hash},
    {Verb::post, "/auth/hash_password", Access::administrator, post_password_hash},
    {Verb::get, "/users", Access::administrator, list_users},
    {Verb::get,
     "/users/without-permissions",
     Access::administrator,
     list_users_without_permissions},
    {Verb::post, "/users/bulk-delete", Access::administrator, delete_users},
    {Verb::get, "/users/{user}", Access::administrator, get_user},
    {Verb::put, "/users/{user}", Access::administrator, put_user},
    {Verb::del, "/users/{user}", Access::administrator, delete_user},
    {Verb::get, "/users/{user}/queues", Access::manager, with_open_vhosts<list_queues_of_user>},
    {Verb::get, "/user-limits", Access::manager, list_user_limits},
    {Verb::get, "/user-limits/{user}", Access::manager, get_limits},
    {Verb::put, "/user-limits/{user}/{limit}", Access::administrator, put_user_limit},
    {Verb::del, "/user-limits/{user}/{limit}", Access::administrator, delete_user_limit},
};

}  // namespace

std::span<const Endpoint> user_endpoints() { return kUserEndpoints; }

}  // namespace lvt::broker
