// Verbs about users, virtual hosts, permissions, policies and limits.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"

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
    if (context.options.args.size() > 1) return send_request(context);
    if (!context.options.no_banner()) context.out << "Password: " << std::endl;
    std::string password;
    std::getline(std::cin, password);
    return send_request(context, {{"args", json::array{context.options.args[0], password}}});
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
    context.banner(fmt::format(
        "Setting tags for user \"{}\" to [{}] ...", args[0], fmt::join(first, args.end(), ", ")));
    return send_request(context);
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
    context.banner(fmt::format(
        "Setting {} {} with priority \"{}\" for vhost \"{}\" ...",
        OfOperator ? "operator policy override" : "policy",
        context.expand(R"("{0}" for pattern "{1}" to "{2}")"),
        context.options.value_or("priority", "0"),
        context.options.vhost));
    return send_request(context);
}

int run_clear_user_limits(VerbContext& context) {
    context.banner(context.expand(
        context.options.args[1] == "all" ? R"(Clearing all limits for user "{0}" ...)"
                                         : R"(Clearing "{1}" limit for user "{0}" ...)"));
    return send_request(context);
}

template <bool OfUser>
int run_list_limits(VerbContext& context) {
    const CtlOptions& options = context.options;
    const char* const kind = OfUser ? "user" : "vhost";
    const std::string name = OfUser ? options.value_or("user", "guest") : options.vhost;
    context.banner(
        options.has("global") ? fmt::format("Listing limits for all {}s ...", kind)
                              : fmt::format("Listing limits for {} \"{}\" ...", kind, name));
    return send_request(context);
}

template <bool OfUser>
int print_limits(VerbContext& context, json::value& reply) {
    if (reply.is_array())
        return context.print_table(reply.get_array(), context.verb.action.columns);
    if (OfUser || !context.wants_json()) return context.print(cell_text(reply));
    return cell_text(reply).empty() ? context.print_json(json::array())
                                    : context.print_result(reply);
}

/// These verbs send their whole command line.
constexpr VerbAction admin(VerbAction action = {}) {
    action.sends = "vhost args given";
    action.bare_errors = "Virtual host '";
    return action;
}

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
     admin({.print = print_user_added, .run = run_with_password})},
    {{"change_password", "<username> <password>", 1, 2, "pre-hashed-password"},
     {VerbGroup::access, "Changes a user's password", "worker"},
     "Changing password for user \"{0}\" ...",
     admin({.print = print_warnings, .run = run_with_password})},
    {{"authenticate_user", "<username> <password>", 1, 2},
     {VerbGroup::access, "Tries a login, and fails if it is refused", "worker"},
     "Authenticating user \"{0}\" ...",
     admin({.outcome = "Success", .run = run_with_password})},
    {{"clear_auth_backend_cache", "", 0, 0},
     {VerbGroup::access, "Forgets the replies of login backends that this node has cached"},
     "Clearing the cache of login backends ...",
     admin()},
    {{"clear_password", "<username>", 1, 1},
     {VerbGroup::access, "Removes a user's password", "worker"},
     "Clearing password for user \"{0}\" ...",
     admin()},
    {{"delete_user", "<username>", 1, 1},
     {VerbGroup::access, "Deletes a user", "worker"},
     "Deleting user \"{0}\" ...",
     admin()},
    {{"set_user_tags", "<username> <tag> [...]", 1, kAnyNumber},
     {VerbGroup::access, "Replaces a user's tags", "operator monitoring"},
     "",
     admin({.run = run_set_user_tags})},
    {{"add_vhost", kVhostUsage, 1, 1, "description tags default-queue-type"},
     {VerbGroup::access, "Creates a virtual host", "shop --default-queue-type quorum"},
     "Adding vhost \"{0}\" ...",
     admin()},
    {{"update_vhost_metadata", kVhostUsage, 1, 1, "description tags default-queue-type"},
     {VerbGroup::access,
      "Changes the description, tags or default queue type of a virtual host",
      "shop --description 'The web shop'"},
     "Updating metadata of vhost \"{0}\" ...",
     admin()},
    {{"delete_vhost", "<vhost>", 1, 1},
     {VerbGroup::access, "Deletes a virtual host with all its queues", "shop"},
     "Deleting vhost \"{0}\" ...",
     admin()},
    {{"enable_vhost_deletion_protection", "<vhost>", 1, 1},
     {VerbGroup::access, "Protects a virtual host from deletion", "shop"},
     "Protecting virtual host \"{0}\" from removal...",
     admin()},
    {{"disable_vhost_deletion_protection", "<vhost>", 1, 1},
     {VerbGroup::access, "Allows the deletion of a virtual host", "shop"},
     "Removing deletion protection from virtual host \"{0}\"...",
     admin()},
    {{"set_permissions", "[--vhost <vhost>] <username> <conf> <write> <read>", 4, 4},
     {VerbGroup::access,
      "Sets user permissions for a vhost",
      "--vhost shop worker '^jobs' '.*' '^jobs'"},
     "Setting permissions for user \"{0}\" in vhost \"{vhost}\" ...",
     admin()},
    {{"clear_permissions", "[--vhost <vhost>] <username>", 1, 1},
     {VerbGroup::access, "Revokes user permissions for a vhost", "--vhost shop worker"},
     "Clearing permissions for user \"{0}\" in vhost \"{vhost}\" ...",
     admin()},
    {{"set_topic_permissions", "[--vhost <vhost>] <username> <exchange> <write> <read>", 4, 4},
     {VerbGroup::access,
      "Sets user topic permissions for an exchange",
      "worker amq.topic '^jobs' '.*'"},
     "Setting topic permissions on \"{1}\" for user \"{0}\" in vhost \"{vhost}\" ...",
     admin()},
    {{"clear_topic_permissions", "[--vhost <vhost>] <username> [<exchange>]", 1, 2},
     {VerbGroup::access,
      "Clears user topic permissions for a vhost or exchange",
      "worker amq.topic"},
     "",
     admin({.run = run_clear_topic_permissions})},
    {{"list_permissions", "[--vhost <vhost>] [--no-table-headers]"},
     {VerbGroup::access, "Lists user permissions in a virtual host", "--vhost shop"},
     "Listing permissions for vhost \"{vhost}\" ...",
     admin({.columns = "user configure write read"})},
    {{"list_user_permissions", "[--no-table-headers] <username>", 1, 1},
     {VerbGroup::access, "Lists permissions of a user across all virtual hosts", "worker"},
     "Listing permissions for user \"{0}\" ...",
     admin({.columns = "vhost configure write read"})},
    {{"list_topic_permissions", "[--vhost <vhost>] [--no-table-headers]"},
     {VerbGroup::access, "Lists topic permissions in a virtual host"},
     "Listing topic permissions for vhost \"{vhost}\" ...",
     admin({.columns = "user exchange write read"})},
    {{"list_user_topic_permissions", "[--no-table-headers] <username>", 1, 1},
     {VerbGroup::access, "Lists user topic permissions", "worker"},
     "Listing topic permissions for user \"{0}\" ...",
     admin({.print_list = print_user_topics, .columns = "vhost exchange write read"})},
    {{"set_policy", kPolicyUsage, 3, 3, "priority apply-to"},
     {VerbGroup::policies,
      "Applies a definition to the queues or exchanges whose names match",
      R"(--apply-to queues short '^jobs' '{"max-length": 10000}')"},
     "",
     admin({.run = run_set_policy<false>})},
    {{"clear_policy", "[--vhost <vhost>] <name>", 1, 1},
     {VerbGroup::policies, "Deletes a policy", "short"},
     "Clearing policy \"{0}\" on vhost \"{vhost}\" ...",
     admin()},
    {{"list_policies", "[--vhost <vhost>] [--no-table-headers]"},
     {VerbGroup::policies, "Lists all policies in a virtual host"},
     "Listing policies for vhost \"{vhost}\" ...",
     admin({.columns = kPolicyColumns})},
    {{"set_operator_policy", kPolicyUsage, 3, 3, "priority apply-to"},
     {VerbGroup::policies,
      "Sets limits that other policies and clients cannot exceed",
      R"(cap '.*' '{"max-length": 1000000}')"},
     "",
     admin({.run = run_set_policy<true>})},
    {{"clear_operator_policy", "[--vhost <vhost>] <name>", 1, 1},
     {VerbGroup::policies, "Clears an operator policy", "cap"},
     "Clearing operator policy \"{0}\" on vhost \"{vhost}\" ...",
     admin()},
    {{"list_operator_policies", "[--vhost <vhost>] [--no-table-headers]"},
     {VerbGroup::policies, "Lists operator policy overrides for a virtual host"},
     "Listing operator policy overrides for vhost \"{vhost}\" ...",
     admin({.columns = kPolicyColumns})},
    {{"set_vhost_limits", "[--vhost <vhost>] <definition>", 1, 1},
     {VerbGroup::access, "Sets virtual host limits", R"(--vhost shop '{"max-queues": 100}')"},
     "Setting vhost limits to \"{0}\" for vhost \"{vhost}\" ...",
     admin()},
    {{"clear_vhost_limits", "[--vhost <vhost>]"},
     {VerbGroup::access, "Clears virtual host limits", "--vhost shop"},
     "Clearing vhost \"{vhost}\" limits ...",
     admin()},
    {{"list_vhost_limits", "[--vhost <vhost>] [--global] [--no-table-headers]", 0, 0, "global"},
     {VerbGroup::access, "Displays configured virtual host limits", "--global"},
     "",
     admin(
         {.print = print_limits<false>, .run = run_list_limits<false>, .columns = "vhost limits"})},
    {{"set_user_limits", "<username> <definition>", 2, 2},
     {VerbGroup::access, "Sets user limits", R"(worker '{"max-connections": 10}')"},
     "Setting user limits to \"{1}\" for user \"{0}\" ...",
     admin()},
    {{"clear_user_limits", "<username> <limit_type> | all", 2, 2},
     {VerbGroup::access, "Clears user connection/channel limits", "worker all"},
     "",
     admin({.run = run_clear_user_limits})},
    {{"list_user_limits", "[--user <username>] [--global]", 0, 0, "global user"},
     {VerbGroup::access, "Displays configured user limits", "--user worker"},
     "",
     admin({.print = print_limits<true>, .run = run_list_limits<true>, .columns = "user limits"})},
};

}  // namespace

std::span<const CtlVerb> admin_verbs() { return kAdminVerbs; }

}  // namespace lvt::broker
