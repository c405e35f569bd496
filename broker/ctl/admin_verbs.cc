// Verbs about users, virtual hosts, permissions, policies and limits.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/text.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iostream>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr const char* kUserAdded =
    "Done. Don't forget to grant the user permissions to some virtual hosts! See 'rabbitmqctl help "
    "set_permissions' to learn more.";

/// The password may come from the standard input, where other users do not see it.
int run_with_password(VerbContext& context) {
    const CtlOptions& options = context.options;
    std::string password = options.args.back();
    if (options.args.size() == 1) {
        if (!options.no_banner()) context.out << "Password: " << std::endl;
        password.clear();
        std::getline(std::cin, password);
    }
    return send_request(
        context, {{options.has("pre-hashed-password") ? "password_hash" : "password", password}});
}

bool lacks_user(const VerbContext& context, const ControlFailure& failure) {
    return (failure.status == 400 || failure.status == 404) &&
           !context.exists("/users/{0}/permissions");
}

ControlReply explain_new_user(VerbContext& context, const ControlFailure& failure) {
    if (failure.status != 409) return explain_definition(context, failure);
    return ControlFailure{context.expand("User \"{0}\" already exists"), kExitSoftware};
}

ControlReply explain_login(VerbContext& context, const ControlFailure& failure) {
    if (failure.status != 401) return failure;
    return ControlFailure{
        context.expand("Error: failed to authenticate user \"{0}\"\nuser '{0}' - ") +
            failure.message,
        kExitData};
}

/// To clear permissions that the user does not have is no error.
ControlReply explain_permissions(VerbContext& context, const ControlFailure& failure) {
    if (lacks_user(context, failure))
        return ControlFailure{context.expand("User {0} does not exist"), kExitNoUser};
    if (failure.status == 400) return ControlFailure{failure.message, kExitUnavailable};
    if (failure.status != 404) return failure;
    if (!fault_of_vhost(context)) return json::value();
    return ControlFailure{context.expand("Virtual host {vhost} does not exist"), kExitUnavailable};
}

ControlFailure no_such_user(const std::string& name) {
    return {fmt::format("{{:no_such_user, \"{}\"}}", name), kExitUnavailable};
}

ControlReply explain_user_term(VerbContext& context, const ControlFailure& failure) {
    if (lacks_user(context, failure)) return no_such_user(context.options.args[0]);
    return ControlFailure{failure.message, kExitUnavailable};
}

/// The virtual host is the first operand.
ControlReply explain_named_vhost(VerbContext& context, const ControlFailure& failure) {
    if (failure.status != 404) return explain_definition(context, failure);
    return ControlFailure{context.expand("Virtual host '{0}' does not exist"), kExitData};
}

/// DELETE /users/NAME would not reach a user who is called like another route.
int run_delete_user(VerbContext& context) {
    if (compatibility_of(context).deleting_unknown_user_fails &&
        !context.exists("/users/{0}/permissions"))
        return complain(context, {context.expand("User \"{0}\" does not exist"), kExitNoUser});
    return send_request(context, {{"users", json::array{json::value(context.options.args[0])}}});
}

/// A PUT would create the virtual host.
int update_vhost(VerbContext& context, json::object changes) {
    if (!context.exists("/vhost-limits/{0}"))
        return complain(context, {context.expand("Virtual host '{0}' does not exist"), kExitData});
    if (const ControlReply reply = request_of(context, std::move(changes)); reply.has_error())
        return complain(context, reply.error());
    if (context.options.has("protected-from-deletion"))
        return send_request(context, {}, "POST /vhosts/{0}/deletion/protection");
    if (context.options.has("no-protected-from-deletion"))
        return send_request(context, {}, "DELETE /vhosts/{0}/deletion/protection");
    return finish(context);
}

int run_set_vhost_tags(VerbContext& context) {
    const std::vector<std::string>& args = context.options.args;
    const std::string tags = fmt::format("{}", fmt::join(args.begin() + 1, args.end(), ","));
    context.banner(
        fmt::format("Setting tags for virtual host \"{}\" to [{}] ...", args.front(), tags));
    return update_vhost(context, {{"tags", tags}});
}

int run_set_permissions_globally(VerbContext& context) {
    const auto vhosts = context.ask("GET /vhosts?columns=name");
    if (vhosts.has_error()) return complain(context, vhosts.error());
    for (const json::value& vhost : vhosts->as_array()) {
        const std::string name = percent_encoded(string_field(vhost, "name"));
        const ControlReply reply = request_of(context, {}, "PUT /permissions/" + name + "/{0}");
        if (reply.has_error()) return complain(context, reply.error());
    }
    return finish(context);
}

int print_user_added(VerbContext& context, json::value& reply) {
    warn(context, reply);
    if (context.wants_json())
        return context.print_json(
            {{"message", kUserAdded}, {"node", context.node}, {"status", "ok"}});
    if (!context.options.silent && !context.options.quiet) context.out << kUserAdded << '\n';
    return 0;
}

int run_set_user_tags(VerbContext& context) {
    const std::vector<std::string>& args = context.options.args;
    const auto first =
        std::find_if(args.begin() + 1, args.end(), [](auto& tag) { return !tag.empty(); });
    context.banner(
        fmt::format(
            "Setting tags for user \"{}\" to [{}] ...",
            args[0],
            fmt::join(first, args.end(), ", ")));
    return send_request(context, {{"tags", json::array(first, args.end())}});
}

int run_clear_topic_permissions(VerbContext& context) {
    context.banner(context.expand(
        context.options.args.size() > 1
            ? R"(Clearing topic permissions on "{1}" for user "{0}" in vhost "{vhost}" ...)"
            : R"(Clearing topic permissions for user "{0}" in vhost "{vhost}" ...)"));
    return send_request(context);
}

/// rabbitmqctl prints this table without its headers.
int print_user_topics(VerbContext& context, json::array& rows) {
    CtlOptions options = context.options;
    options.table_headers = false;
    print_rows(context.out, rows, columns_of(context.verb, options), options);
    return 0;
}

template <bool OfOperator>
int run_set_policy(VerbContext& context) {
    context.banner(
        fmt::format(
            "Setting {} {} with priority \"{}\" for vhost \"{}\" ...",
            OfOperator ? "operator policy override" : "policy",
            context.expand(R"("{0}" for pattern "{1}" to "{2}")"),
            context.options.value_or("priority", "0"),
            context.options.vhost));
    return send_request(context, {{"apply-to", context.options.value_or("apply-to", "all")}});
}

int run_clear_user_limits(VerbContext& context) {
    context.banner(context.expand(
        context.options.args[1] == "all" ? R"(Clearing all limits for user "{0}" ...)"
                                         : R"(Clearing "{1}" limit for user "{0}" ...)"));
    const bool is_all = context.options.args[1] == "all";
    return send_request(context, {}, is_all ? "DELETE /ctl/users/{0}/limits" : "");
}

template <bool OfUser>
int run_list_limits(VerbContext& context) {
    const CtlOptions& options = context.options;
    const char* const kind = OfUser ? "user" : "vhost";
    const std::string name = OfUser ? options.value_or("user", "guest") : options.vhost;
    context.banner(
        options.has("global") ? fmt::format("Listing limits for all {}s ...", kind)
                              : fmt::format("Listing limits for {} \"{}\" ...", kind, name));
    const std::string path = options.has("global") ? "" : "/" + percent_encoded(name);
    ControlReply reply = request_of(context, {}, fmt::format("GET /{}-limits{}", kind, path));
    if (reply.has_error())
        return complain(
            context, OfUser && reply.error().status == 404 ? no_such_user(name) : reply.error());
    json::array& rows = reply->as_array();
    for (json::value& row : rows)
        row.as_object().emplace("limits", json::serialize(row.at("value")));
    if (options.has("global")) return context.print_table(rows, context.verb.action.columns);
    const std::string limits = rows.empty() ? "" : string_field(rows[0], "limits");
    if (OfUser) return context.print(rows.empty() ? "{}" : limits);
    if (!context.wants_json()) return context.print(limits);
    return rows.empty() ? context.print_json(rows) : context.print_result(json::value(limits));
}

int print_policies(VerbContext& context, json::array& rows) {
    serialize_column(rows, "definition");
    return context.print_table(rows, context.verb.action.columns);
}

constexpr VerbAction admin(
    VerbAction action, decltype(VerbAction::explain) explain = explain_definition) {
    action.explain = explain;
    action.bare_errors = "Virtual host '";
    return action;
}

constexpr std::string_view kPermissionFields = "configure=1 write=2 read=3";
constexpr std::string_view kPolicyFields = "pattern=1 definition:2 --priority";
constexpr std::string_view kVhostFields = "--description --tags --default-queue-type";
constexpr std::string_view kPolicyColumns = "vhost name pattern apply-to definition priority";
constexpr std::string_view kVhostUsage =
    "<vhost> [--description <description>] [--tags \"<tag1>,<tag2>,<...>\"] [--default-queue-type "
    "<quorum|classic|stream>]";
constexpr std::string_view kPolicyUsage =
    "[--vhost <vhost>] [--priority <priority>] [--apply-to <apply-to>] <name> <pattern> "
    "<definition>";

constexpr CtlVerb kAdminVerbs[] = {
    {{"add_user", "<username> <password>", 1, 2, "pre-hashed-password"},
     {VerbGroup::access,
      "Creates a user; without a password, it reads one from standard input",
      "worker"},
     "Adding user \"{0}\" ...",
     admin(
         {.route = "POST /ctl/users/{0}", .print = print_user_added, .run = run_with_password},
         explain_new_user)},
    {{"change_password", "<username> <password>", 1, 2, "pre-hashed-password"},
     {VerbGroup::access, "Changes a user's password", "worker"},
     "Changing password for user \"{0}\" ...",
     admin(
         {.route = "PUT /ctl/users/{0}", .print = print_warnings, .run = run_with_password},
         explain_user)},
    {{"authenticate_user", "<username> <password>", 1, 2},
     {VerbGroup::access, "Tries a login, and fails if it is refused", "worker"},
     "Authenticating user \"{0}\" ...",
     admin(
         {.route = "POST /ctl/users/{0}/login", .outcome = "Success", .run = run_with_password},
         explain_login)},
    {{"clear_auth_backend_cache", "", 0, 0},
     {VerbGroup::access, "Forgets the replies of login backends that this node has cached"},
     "Clearing the cache of login backends ...",
     {.route = "DELETE /ctl/login-caches"}},
    {{"clear_password", "<username>", 1, 1},
     {VerbGroup::access, "Removes a user's password", "worker"},
     "Clearing password for user \"{0}\" ...",
     admin(
         {.route = "PUT /ctl/users/{0}",
          .run =
              [](VerbContext& context) { return send_request(context, {{"password_hash", ""}}); }},
         explain_user)},
    {{"delete_user", "<username>", 1, 1},
     {VerbGroup::access, "Deletes a user", "worker"},
     "Deleting user \"{0}\" ...",
     admin({.route = "POST /users/bulk-delete", .run = run_delete_user})},
    {{"set_user_tags", "<username> <tag> [...]", 1, kAnyNumber},
     {VerbGroup::access, "Replaces a user's tags", "operator monitoring"},
     "",
     admin({.route = "PUT /ctl/users/{0}", .run = run_set_user_tags}, explain_user)},
    {{"add_vhost", kVhostUsage, 1, 1, "description tags default-queue-type"},
     {VerbGroup::access, "Creates a virtual host", "shop --default-queue-type quorum"},
     "Adding vhost \"{0}\" ...",
     admin({.route = "PUT /vhosts/{0}", .sends = kVhostFields})},
    {{"update_vhost_metadata",
      kVhostUsage,
      1,
      1,
      "description tags default-queue-type protected-from-deletion no-protected-from-deletion"},
     {VerbGroup::access,
      "Changes the description, tags or default queue type of a virtual host",
      "shop --description 'The web shop'"},
     "Updating metadata of vhost \"{0}\" ...",
     admin(
         {.route = "PUT /vhosts/{0}",
          .sends = kVhostFields,
          .run = [](VerbContext& context) { return update_vhost(context, {}); }})},
    {{"set_vhost_tags", "<vhost> <tag> [...]", 1, kAnyNumber},
     {VerbGroup::access, "Sets the tags of a virtual host", "shop production"},
     "",
     admin({.route = "PUT /vhosts/{0}", .run = run_set_vhost_tags})},
    {{"delete_vhost", "<vhost>", 1, 1},
     {VerbGroup::access, "Deletes a virtual host with all its queues", "shop"},
     "Deleting vhost \"{0}\" ...",
     admin({.route = "DELETE /vhosts/{0}"}, explain_named_vhost)},
    {{"enable_vhost_deletion_protection", "<vhost>", 1, 1},
     {VerbGroup::access, "Protects a virtual host from deletion", "shop"},
     "Protecting virtual host \"{0}\" from removal...",
     admin({.route = "POST /vhosts/{0}/deletion/protection"}, explain_named_vhost)},
    {{"disable_vhost_deletion_protection", "<vhost>", 1, 1},
     {VerbGroup::access, "Allows the deletion of a virtual host", "shop"},
     "Removing deletion protection from virtual host \"{0}\"...",
     admin({.route = "DELETE /vhosts/{0}/deletion/protection"}, explain_named_vhost)},
    {{"set_permissions", "[--vhost <vhost>] <username> <conf> <write> <read>", 4, 4},
     {VerbGroup::access,
      "Sets user permissions for a vhost",
      "--vhost shop worker '^jobs' '.*' '^jobs'"},
     "Setting permissions for user \"{0}\" in vhost \"{vhost}\" ...",
     admin(
         {.route = "PUT /permissions/{vhost}/{0}", .sends = kPermissionFields},
         explain_permissions)},
    {{"set_permissions_globally", "<username> <conf> <write> <read>", 4, 4},
     {VerbGroup::access, "Sets user permissions for all virtual hosts", "operator '.*' '.*' '.*'"},
     "Setting permissions for user \"{0}\" in all virtual hosts ...",
     {.sends = kPermissionFields,
      .run = run_set_permissions_globally,
      .explain = explain_permissions}},
    {{"clear_permissions", "[--vhost <vhost>] <username>", 1, 1},
     {VerbGroup::access, "Revokes user permissions for a vhost", "--vhost shop worker"},
     "Clearing permissions for user \"{0}\" in vhost \"{vhost}\" ...",
     admin({.route = "DELETE /permissions/{vhost}/{0}"}, explain_permissions)},
    {{"set_topic_permissions", "[--vhost <vhost>] <username> <exchange> <write> <read>", 4, 4},
     {VerbGroup::access,
      "Sets user topic permissions for an exchange",
      "worker amq.topic '^jobs' '.*'"},
     "Setting topic permissions on \"{1}\" for user \"{0}\" in vhost \"{vhost}\" ...",
     admin(
         {.route = "PUT /topic-permissions/{vhost}/{0}", .sends = "exchange=1 write=2 read=3"},
         explain_permissions)},
    {{"clear_topic_permissions", "[--vhost <vhost>] <username> [<exchange>]", 1, 2},
     {VerbGroup::access,
      "Clears user topic permissions for a vhost or exchange",
      "worker amq.topic"},
     "",
     admin(
         {.route = "DELETE /topic-permissions/{vhost}/{0}/{1}", .run = run_clear_topic_permissions},
         explain_permissions)},
    {{"list_permissions", "[--vhost <vhost>] [--no-table-headers]"},
     {VerbGroup::access, "Lists user permissions in a virtual host", "--vhost shop"},
     "Listing permissions for vhost \"{vhost}\" ...",
     admin({.route = "GET /vhosts/{vhost}/permissions", .columns = "user configure write read"})},
    {{"list_user_permissions", "[--no-table-headers] <username>", 1, 1},
     {VerbGroup::access, "Lists permissions of a user across all virtual hosts", "worker"},
     "Listing permissions for user \"{0}\" ...",
     admin(
         {.route = "GET /users/{0}/permissions", .columns = "vhost configure write read"},
         explain_user_term)},
    {{"list_topic_permissions", "[--vhost <vhost>] [--no-table-headers]"},
     {VerbGroup::access, "Lists topic permissions in a virtual host"},
     "Listing topic permissions for vhost \"{vhost}\" ...",
     admin(
         {.route = "GET /vhosts/{vhost}/topic-permissions",
          .columns = "user exchange write read"})},
    {{"list_user_topic_permissions", "[--no-table-headers] <username>", 1, 1},
     {VerbGroup::access, "Lists user topic permissions", "worker"},
     "Listing topic permissions for user \"{0}\" ...",
     admin(
         {.route = "GET /users/{0}/topic-permissions",
          .print_list = print_user_topics,
          .columns = "vhost exchange write read"},
         explain_user_term)},
    {{"set_policy", kPolicyUsage, 3, 3, "priority apply-to"},
     {VerbGroup::policies,
      "Applies a definition to the queues or exchanges whose names match",
      R"(--apply-to queues short '^jobs' '{"max-length": 10000}')"},
     "",
     admin(
         {.route = "PUT /policies/{vhost}/{0}",
          .sends = kPolicyFields,
          .run = run_set_policy<false>})},
    {{"clear_policy", "[--vhost <vhost>] <name>", 1, 1},
     {VerbGroup::policies, "Deletes a policy", "short"},
     "Clearing policy \"{0}\" on vhost \"{vhost}\" ...",
     admin({.route = "DELETE /policies/{vhost}/{0}"})},
    {{"list_policies", "[--vhost <vhost>] [--no-table-headers]"},
     {VerbGroup::policies, "Lists all policies in a virtual host"},
     "Listing policies for vhost \"{vhost}\" ...",
     admin(
         {.route = "GET /policies/{vhost}",
          .print_list = print_policies,
          .columns = kPolicyColumns})},
    {{"set_operator_policy", kPolicyUsage, 3, 3, "priority apply-to"},
     {VerbGroup::policies,
      "Sets limits that other policies and clients cannot exceed",
      R"(cap '.*' '{"max-length": 1000000}')"},
     "",
     admin(
         {.route = "PUT /operator-policies/{vhost}/{0}",
          .sends = kPolicyFields,
          .run = run_set_policy<true>})},
    {{"clear_operator_policy", "[--vhost <vhost>] <name>", 1, 1},
     {VerbGroup::policies, "Clears an operator policy", "cap"},
     "Clearing operator policy \"{0}\" on vhost \"{vhost}\" ...",
     admin({.route = "DELETE /operator-policies/{vhost}/{0}"})},
    {{"list_operator_policies", "[--vhost <vhost>] [--no-table-headers]"},
     {VerbGroup::policies, "Lists operator policy overrides for a virtual host"},
     "Listing operator policy overrides for vhost \"{vhost}\" ...",
     admin(
         {.route = "GET /operator-policies/{vhost}",
          .print_list = print_policies,
          .columns = kPolicyColumns})},
    {{"set_vhost_limits", "[--vhost <vhost>] <definition>", 1, 1},
     {VerbGroup::access, "Sets virtual host limits", R"(--vhost shop '{"max-queues": 100}')"},
     "Setting vhost limits to \"{0}\" for vhost \"{vhost}\" ...",
     admin({.route = "PUT /parameters/vhost-limits/{vhost}/limits", .sends = "value:0"})},
    {{"clear_vhost_limits", "[--vhost <vhost>]"},
     {VerbGroup::access, "Clears virtual host limits", "--vhost shop"},
     "Clearing vhost \"{vhost}\" limits ...",
     admin({.route = "DELETE /parameters/vhost-limits/{vhost}/limits"})},
    {{"list_vhost_limits", "[--vhost <vhost>] [--global] [--no-table-headers]", 0, 0, "global"},
     {VerbGroup::access, "Displays configured virtual host limits", "--global"},
     "",
     admin({.run = run_list_limits<false>, .columns = "vhost limits"}, explain_vhost)},
    {{"set_user_limits", "<username> <definition>", 2, 2},
     {VerbGroup::access, "Sets user limits", R"(worker '{"max-connections": 10}')"},
     "Setting user limits to \"{1}\" for user \"{0}\" ...",
     admin({.route = "PUT /ctl/users/{0}/limits", .sends = "limits:1"}, explain_user_term)},
    {{"clear_user_limits", "<username> <limit_type> | all", 2, 2},
     {VerbGroup::access, "Clears user connection/channel limits", "worker all"},
     "",
     admin(
         {.route = "DELETE /user-limits/{0}/{1}", .run = run_clear_user_limits},
         explain_user_term)},
    {{"list_user_limits", "[--user <username>] [--global]", 0, 0, "global user"},
     {VerbGroup::access, "Displays configured user limits", "--user worker"},
     "",
     admin({.run = run_list_limits<true>, .columns = "user limits"}, explain_vhost)},
};

}  // namespace

ControlReply explain_user(VerbContext& context, const ControlFailure& failure) {
    if (!lacks_user(context, failure)) return explain_definition(context, failure);
    return ControlFailure{context.expand("User \"{0}\" does not exist"), kExitNoUser};
}

std::span<const CtlVerb> admin_verbs() { return kAdminVerbs; }

}  // namespace lvt::broker
