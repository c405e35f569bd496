#include "broker/management/api/policy_rights.h"

#include "broker/core/context/permission_check.h"
#include "broker/core/topology/policies.h"
#include "broker/core/topology/topology.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

using QuestionKind = AccessQuestion::Kind;

/// Such a key decides where the messages of the policy's subjects go, or sends them to the
/// dead-letter exchange that a queue has already.
struct ForwardingKey {
    ByteView name;
    QuestionKind subject;
    bool names_exchange = true;
};
constexpr ForwardingKey kForwardingKeys[] = {
    {"dead-letter-exchange", QuestionKind::queue},
    {"dead-letter-routing-key", QuestionKind::queue, false},
    {"delivery-limit", QuestionKind::queue, false},
    {"max-length", QuestionKind::queue, false},
    {"max-length-bytes", QuestionKind::queue, false},
    {"message-ttl", QuestionKind::queue, false},
    {"overflow", QuestionKind::queue, false},
    {"poison-returns", QuestionKind::queue, false},
    {"alternate-exchange", QuestionKind::exchange}};

Bytes name_in_permissions(ByteView name) { return Bytes(name.empty() ? "amq.default" : name); }

/// Returns the only name that a pattern of the form ^NAME$ matches.
std::optional<Bytes> only_name_of(ByteView pattern) {
    Bytes name = literal_prefix(pattern);
    Bytes unescaped(pattern);
    std::erase(unescaped, '\\');
    if (unescaped != fmt::format("^{}$", name)) return std::nullopt;
    return name_in_permissions(name);
}

/// Returns true only if the visitor may read every name that the pattern can match. A login backend
/// answers only for single names, so its users never may.
bool reads_all_matches(const Call& call, ByteView pattern) {
    if (call.visitor.decider) return false;
    const Principal principal = call.visitor.principal();
    const Rights& rights = call.topology().rights_of(principal);
    const Bytes prefix = literal_prefix(pattern);
    if (rights.grants)
        return std::ranges::all_of(sample_names(prefix), [&](ByteView name) {
            return is_granted(rights.grants->read, call.vhost, name);
        });
    const auto found = rights.permissions.find(call.vhost);
    if (found == rights.permissions.end()) return false;
    const PermissionPattern& read = found->second.read;
    return (!pattern.empty() && read.source() == pattern) || read.matches_all_from(prefix);
}

/// Returns true if no topic permission hides messages of a matching exchange from the visitor.
bool reads_all_topics(const Call& call, const PutPolicy& policy) {
    const Principal principal = call.visitor.principal();
    const Rights& rights = call.topology().rights_of(principal);
    const std::optional<Bytes> only = only_name_of(policy.pattern);
    // A backend's answers carry no routing key, so they do not pass this check.
    if (rights.grants) {
        const auto names = only ? std::vector{*only} : sample_names(literal_prefix(policy.pattern));
        return std::ranges::all_of(names, [&](ByteView name) {
            return is_granted(rights.grants->read, call.vhost, name, "#");
        });
    }
    const auto restricted = rights.topic_permissions.find(call.vhost);
    if (restricted == rights.topic_permissions.end()) return true;
    const PermissionPattern subjects = make_policy(policy).value().regex;
    return std::ranges::all_of(restricted->second, [&](const auto& one) {
        return !subjects.matches(one.first) || one.second.read.matches("#");
    });
}

/// A link has the rights of the user who has set its upstream, and that may name any source.
bool may_select_upstreams(const Call& call, const amqp::Table& definition) {
    bool federates = false;
    for (const auto& entry : definition.view()) federates |= entry.first.starts_with("federation-");
    if (!federates || reads_all_matches(call, "")) return true;
    const auto is_own = [&](ByteView key) {
        const auto name = definition.find(key);
        if (!name) return false;
        // These keys of a policy are also the names of the components.
        const auto author = author_of(
            call.topology(), {call.vhost, Bytes(key), Bytes(name->string().value_or(""))});
        return author && author->is_same_user(as_author(call.visitor));
    };
    // The set "all" is no parameter, whatever a user has stored under its name.
    const auto set = definition.find("federation-upstream-set");
    return is_own(kUpstreamComponent) ||
           (set && set->string() != "all" && is_own("federation-upstream-set"));
}

}  // namespace

std::vector<AccessQuestion> questions_for(const PutPolicy& policy) {
    std::vector<AccessQuestion> questions;
    const std::optional<Bytes> only = only_name_of(policy.pattern);
    for (const ForwardingKey& key : kForwardingKeys) {
        const auto value = policy.definition.find(key.name);
        if (value && key.names_exchange) {
            const Bytes target = name_in_permissions(value->string().value_or(""));
            questions.push_back({QuestionKind::exchange, policy.vhost, target, Right::write});
        }
        if (value && only) questions.push_back({key.subject, policy.vhost, *only, Right::read});
    }
    return questions;
}

Bytes missing_right_for(const Call& call, const PutPolicy& policy) {
    const VirtualHost* const vhost = call.find_vhost();
    for (const AccessQuestion& one : questions_for(policy)) {
        if (vhost && call.may(*vhost, one.right, one.name)) continue;
        return fmt::format(
            "this policy needs the permission to {} '{}'",
            one.right == Right::read ? "read" : "write to exchange",
            one.name);
    }
    const bool forwards = std::ranges::any_of(kForwardingKeys, [&](const ForwardingKey& key) {
        return policy.definition.find(key.name).has_value();
    });
    if (forwards && !only_name_of(policy.pattern) && !reads_all_matches(call, policy.pattern))
        return "this policy needs the permission to read every name that its pattern can match. "
               "Write the pattern as ^NAME$, as ^PREFIX without '|', or like your read permission";
    if (policy.definition.find("alternate-exchange") && !reads_all_topics(call, policy))
        return "alternate-exchange needs the permission to read all topics of the exchanges";
    if (!may_select_upstreams(call, policy.definition))
        return "only a user who may read the whole virtual host can select the upstreams of others";
    return {};
}

LinkAuthor as_author(const Visitor& visitor) {
    if (visitor.has_record()) return {visitor.name};
    return {visitor.name, visitor.backend.empty() ? "internal" : visitor.backend, visitor.tags};
}

}  // namespace lvt::broker
