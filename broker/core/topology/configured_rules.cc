#include "broker/core/topology/configured_rules.h"

#include "broker/auth/password_hash.h"
#include "broker/auth/permissions.h"
#include "broker/auth/regex.h"
#include "broker/core/topology/parameter_limits.h"
#include "broker/core/topology/policy.h"
#include "broker/core/topology/topology.h"

#include <fmt/format.h>

#include <set>
#include <utility>

namespace lvt::broker {
namespace {

std::uint64_t count_all_queues(const Topology& topology) {
    std::uint64_t count = 0;
    for (const auto& [name, vhost] : topology.vhosts()) count += vhost->queues().size();
    return count;
}

std::uint64_t count_all_exchanges(const Topology& topology) {
    std::uint64_t count = 0;
    for (const auto& [name, vhost] : topology.vhosts()) count += vhost->exchanges().size();
    return count;
}

Bytes queue_limit_text(ByteView name, std::uint64_t limit) {
    return fmt::format(
        "cannot declare queue '{}': queue limit in cluster ({}) is reached", name, limit);
}

Bytes exchange_limit_text(ByteView vhost, ByteView name, std::uint64_t limit) {
    return fmt::format(
        "cannot declare exchange '{}' in vhost '{}': exchange limit of {} is reached",
        name,
        vhost,
        limit);
}

amqp::AmqpError forbidden_by_configuration(Bytes text) {
    return {amqp::ReplyCode::precondition_failed, std::move(text)};
}

bool pattern_matches(const std::string& pattern, ByteView vhost) {
    const Result<Regex> regex = Regex::parse(pattern);
    return regex.has_value() && regex->find_in(vhost).value_or(false);
}

amqp::Table table_of_numbers(const VhostDefaults::Numbers& numbers) {
    amqp::Table table;
    for (const auto& [key, value] : numbers) table.add_long(ShortView::cut(key), value);
    return table;
}

PutPolicy default_policy(
    const Bytes& vhost, const std::string& name, const VhostDefaults::Policy& policy) {
    return {
        vhost,
        name,
        true,
        policy.queue_pattern,
        policy.apply_to,
        0,
        table_of_numbers(policy.definition)};
}

/// `users` holds the names that earlier commands create. Those users keep their passwords.
void append_defaults_of(
    const Bytes& vhost, const Topology& topology, const CoreRules& rules, Random& random,
    std::set<Bytes>& users, std::vector<MetadataCommand>& out) {
    const VhostDefaults& defaults = rules.vhost_defaults;
    for (const auto& [name, limits] : defaults.limits) {
        if (!pattern_matches(limits.vhost_pattern, vhost)) continue;
        if (!limits.values.empty())
            out.emplace_back(PutLimits{false, vhost, table_of_numbers(limits.values)});
        break;
    }
    for (const auto& [name, policy] : defaults.policies)
        if (!policy.definition.empty() && pattern_matches(policy.vhost_pattern, vhost))
            out.emplace_back(default_policy(vhost, name, policy));
    for (const auto& [name, user] : defaults.users) {
        if (!pattern_matches(user.vhost_pattern, vhost)) continue;
        if (!topology.find_user(name) && users.insert(name).second)
            out.emplace_back(
                PutUser{
                    name, hash_password(user.password, random, rules.password_hashing), user.tags});
        out.emplace_back(PutPermissions{name, vhost, user.configure, user.write, user.read});
    }
}

}  // namespace

amqp::AmqpResult<void> check_new_queue(
    const Topology& topology, const ResourceLimits& limits, ByteView name, QueueType type) {
    const bool enabled[] = {limits.classic_queues, limits.quorum_queues, limits.streams};
    if (!enabled[static_cast<std::size_t>(type)])
        return forbidden_by_configuration(
            fmt::format(
                "cannot declare queue '{}': queue type '{}' is not enabled on this node",
                name,
                queue_type_name(type)));
    if (limits.queues && count_all_queues(topology) >= *limits.queues)
        return forbidden_by_configuration(queue_limit_text(name, *limits.queues));
    return {};
}

amqp::AmqpResult<void> check_new_exchange(
    const Topology& topology, const ResourceLimits& limits, ByteView vhost, ByteView name,
    ByteView type) {
    if (!limits.local_random_exchanges && type == "x-local-random")
        return forbidden_by_configuration(
            fmt::format(
                "cannot declare exchange '{}': exchange type '{}' is not enabled on this node",
                name,
                type));
    if (limits.exchanges && count_all_exchanges(topology) >= *limits.exchanges)
        return forbidden_by_configuration(exchange_limit_text(vhost, name, *limits.exchanges));
    return {};
}

Bytes exceeded_limit(
    const Topology& topology, const ResourceLimits& limits,
    const std::vector<MetadataCommand>& commands) {
    if (Bytes text = exceeded_parameter_limit(topology, limits, commands); !text.empty())
        return text;
    if (!limits.vhosts && !limits.queues && !limits.exchanges) return {};
    std::uint64_t vhosts = topology.vhosts().size();
    std::uint64_t queues = count_all_queues(topology);
    std::uint64_t exchanges = count_all_exchanges(topology);
    for (const MetadataCommand& command : commands) {
        if (const auto* const put = std::get_if<PutVhost>(&command)) {
            if (limits.vhosts && !topology.find_vhost(put->name) && ++vhosts > *limits.vhosts)
                return fmt::format(
                    "cannot create vhost '{}': vhost limit of {} is reached",
                    put->name,
                    *limits.vhosts);
        } else if (const auto* const queue = std::get_if<PutQueue>(&command)) {
            const VirtualHost* const vhost = topology.find_vhost(queue->vhost);
            const bool is_new = !vhost || !vhost->find_queue(queue->name);
            if (limits.queues && is_new && ++queues > *limits.queues)
                return queue_limit_text(queue->name, *limits.queues);
        } else if (const auto* const exchange = std::get_if<PutExchange>(&command)) {
            const VirtualHost* const vhost = topology.find_vhost(exchange->vhost);
            const bool is_new = !vhost || !vhost->find_exchange(exchange->name);
            if (limits.exchanges && is_new && ++exchanges > *limits.exchanges)
                return exchange_limit_text(exchange->vhost, exchange->name, *limits.exchanges);
        }
    }
    return {};
}

void add_vhost_defaults(
    const Topology& topology, const CoreRules& rules, Random& random,
    std::vector<MetadataCommand>& commands) {
    const VhostDefaults& defaults = rules.vhost_defaults;
    if (defaults.limits.empty() && defaults.policies.empty() && defaults.users.empty()) return;
    std::vector<MetadataCommand> out;
    std::set<Bytes> users;
    for (MetadataCommand& command : commands) {
        if (const auto* const user = std::get_if<PutUser>(&command)) users.insert(user->name);
        const auto* const put = std::get_if<PutVhost>(&command);
        const bool creates = put != nullptr && !topology.find_vhost(put->name);
        const Bytes vhost = creates ? put->name : Bytes();
        out.push_back(std::move(command));
        if (creates) append_defaults_of(vhost, topology, rules, random, users, out);
    }
    commands = std::move(out);
}

Bytes vhost_defaults_error(const VhostDefaults& defaults) {
    for (const auto& [name, limits] : defaults.limits)
        if (const auto regex = Regex::parse(limits.vhost_pattern); regex.has_error())
            return fmt::format("default_limits.vhosts.{}.pattern: {}", name, regex.error().message);
    for (const auto& [name, policy] : defaults.policies) {
        const auto regex = Regex::parse(policy.vhost_pattern);
        Bytes problem = regex.has_error() ? regex.error().message : Bytes();
        if (problem.empty() && !policy.definition.empty())
            problem = fault_in_policy(default_policy("/", name, policy));
        if (!problem.empty()) return fmt::format("default_policies.operator.{}: {}", name, problem);
    }
    for (const auto& [name, user] : defaults.users)
        for (const auto* const pattern :
             {&user.vhost_pattern, &user.configure, &user.write, &user.read})
            if (const auto parsed = PermissionPattern::parse_new(*pattern); parsed.has_error())
                return fmt::format("default_users.{}: {}", name, parsed.error().message);
    return {};
}

}  // namespace lvt::broker
