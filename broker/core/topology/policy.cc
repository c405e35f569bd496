#include "broker/core/topology/policy.h"

#include "broker/core/topology/queue_arguments.h"
#include "broker/core/topology/queue_attributes.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

/// As Erlang prints it.
Bytes term(const amqp::FieldValue& value) {
    if (const auto text = value.string()) return fmt::format("<<\"{}\">>", *text);
    if (const auto number = value.integer()) return std::to_string(*number);
    if (const auto boolean = value.boolean()) return *boolean ? "true" : "false";
    return value.type_name();
}

Bytes unknown_entries(const std::vector<amqp::TableView::Entry>& entries) {
    Bytes out = "[";
    for (const auto& [name, value] : entries) {
        if (out.size() > 1) out += ',';
        out += fmt::format("{{<<\"{}\">>,{}}}", name, term(value));
    }
    return out + "]";
}

/// The keys that only some types of queue support say which types the policy is meant for. A queue
/// of any of those types obeys the keys that it supports.
bool suits(const Policy& policy, QueueType type, const Compatibility& compatibility) {
    bool supports_some = false;
    bool supports_all = true;
    for (const auto& [name, value] : policy.definition.view()) {
        if (name == "queue-leader-locator" && compatibility.locator_policies_match_classic_queues)
            continue;
        const QueueArgument* const key = find_policy_key(name);
        if (!key || key->policy.types == QueueTypes::every) continue;
        const bool was_for_quorum =
            policy.needs_all_keys && (name == "delivery-limit" || name == "dead-letter-strategy");
        const bool supports =
            contains(was_for_quorum ? QueueTypes::quorum : key->policy.types, type);
        supports_some |= supports;
        supports_all &= supports;
    }
    return supports_all || (supports_some && !policy.needs_all_keys);
}

bool applies_to(const Policy& policy, PolicySubject subject, const Compatibility& compatibility) {
    const ByteView scope = policy.apply_to;
    if (subject == PolicySubject::exchange) return scope == "all" || scope == "exchanges";
    constexpr ByteView kScopes[] = {"classic_queues", "quorum_queues", "streams"};
    if (scope != "all" && scope != "queues" && scope != kScopes[static_cast<int>(subject)])
        return false;
    return suits(policy, static_cast<QueueType>(subject), compatibility);
}

bool is_redrive_policy(const Policies::value_type& policy, ByteView queue) {
    const ByteView name = policy.first;
    return policy.second.priority == kRedrivePolicyPriority &&
           name.starts_with(kRedrivePolicyPrefix) &&
           name.substr(kRedrivePolicyPrefix.size()) == queue && policy.second.regex.matches(queue);
}

/// Checks what the table of keys cannot express. Requires that each value has the right type.
Bytes fault_in_federation(const amqp::Table& definition) {
    int keys = 0;
    for (const auto& entry : definition.view()) keys += entry.first.starts_with("federation-");
    if (keys > 1) {
        return "cannot specify federation-upstream, federation-upstream-set or "
               "federation-upstream-pattern together";
    }
    const auto pattern = definition.find("federation-upstream-pattern");
    if (!pattern) return {};
    const auto regex = PermissionPattern::parse_new(pattern->string().value_or(""));
    if (regex.has_value()) return {};
    return fmt::format(
        "{} is not a valid federation upstream pattern: {}", term(*pattern), regex.error().message);
}

}  // namespace

const Policies::value_type* find_policy(
    const Policies& policies, PolicySubject subject, ByteView name,
    const Compatibility& compatibility) {
    const Policies::value_type* best = nullptr;
    const auto rank = [](const Policies::value_type* one) {
        return std::pair(-std::int64_t{one->second.priority}, ByteView(one->first));
    };
    for (const Policies::value_type* const entry : policies.candidates(name)) {
        const Policy& policy = entry->second;
        if (is_redrive_policy(*entry, name) || (best && rank(best) < rank(entry))) continue;
        if (applies_to(policy, subject, compatibility) && policy.regex.matches(name)) best = entry;
    }
    return best;
}

const Policies::value_type* find_redrive_policy(
    const Policies& policies, PolicySubject subject, ByteView name) {
    if (policies.empty() || subject == PolicySubject::exchange || subject == PolicySubject::stream)
        return nullptr;
    const auto found = policies.find(Bytes(kRedrivePolicyPrefix).append(name));
    return found != policies.end() && is_redrive_policy(*found, name) ? &*found : nullptr;
}

amqp::Table merge_definitions(std::initializer_list<const Policies::value_type*> policies) {
    std::map<ShortView, amqp::FieldValue> merged;
    for (const Policies::value_type* const policy : policies) {
        if (!policy) continue;
        for (const auto& [name, value] : policy->second.definition.view()) {
            const auto mine = merged.find(name);
            // A negative number means "no limit", so as an unsigned one it is the larger.
            if (mine != merged.end() && mine->second.integer() && value.integer() &&
                static_cast<std::uint64_t>(*mine->second.integer()) <=
                    static_cast<std::uint64_t>(*value.integer())) {
                continue;
            }
            merged[name] = value;
        }
    }
    amqp::Table out;
    for (const auto& [name, value] : merged) out.add_value(name, value);
    return out;
}

bool asks_for_copies(const amqp::Table& definition) {
    if (definition.empty()) return false;
    const auto mode = definition.find("ha-mode");
    if (!mode) return false;
    const auto params = definition.find("ha-params");
    if (mode->string() == "exactly") return !params || params->integer().value_or(2) > 1;
    const auto names = params ? params->array() : std::nullopt;
    if (mode->string() != "nodes" || !names) return true;
    std::size_t nodes = 0;
    amqp::ArrayView(*names).for_each([&](const amqp::FieldValue&) { ++nodes; });
    return nodes > 1;
}

Result<Policy> make_policy(const PutPolicy& command) {
    LVT_TRY_ASSIGN(
        auto regex, PermissionPattern::parse(command.pattern.empty() ? ".*" : command.pattern));
    // A map in RabbitMQ, listed and exported in the order of its keys.
    amqp::Table definition = amqp::sorted_by_name(command.definition.view());
    return Policy{
        command.pattern,
        command.apply_to,
        command.priority,
        std::move(definition),
        regex,
        command.needs_all_keys};
}

bool is_policy_key(ByteView name, bool of_operator) {
    const QueueArgument* const key = find_policy_key(name);
    return key && (key->policy.for_operators || !of_operator);
}

bool is_policy_scope(ByteView apply_to) {
    for (const ByteView word :
         {"all", "queues", "exchanges", "classic_queues", "quorum_queues", "streams"}) {
        if (apply_to == word) return true;
    }
    return false;
}

Bytes fault_in_policy(const PutPolicy& command) {
    if (!is_policy_scope(command.apply_to)) {
        return fmt::format(
            "apply-to '{}' unrecognised; should be 'queues', 'exchanges' or 'all'",
            command.apply_to);
    }
    const auto regex = PermissionPattern::parse_new(command.pattern);
    if (regex.has_error()) {
        return fmt::format(
            "pattern should be regular expression but is invalid: {}", regex.error().message);
    }
    if (command.definition.empty()) return "no policy provided";
    std::vector<amqp::TableView::Entry> unknown;
    Bytes fault;
    for (const auto& entry : command.definition.view()) {
        if (!is_policy_key(entry.first, command.of_operator)) {
            unknown.push_back(entry);
            continue;
        }
        const PolicyRule& rule = find_policy_key(entry.first)->policy;
        if (fault.empty() && !rule.value.allows(entry.second))
            fault = fmt::format("{} is not a valid {}", term(entry.second), rule.what);
    }
    if (!fault.empty()) return fault;
    if (unknown.empty()) return fault_in_federation(command.definition);
    return unknown_entries(unknown) + " are not recognised policy settings";
}

Bytes fault_in_new_policy(const PutPolicy& command) {
    const auto key = find_deduplication_key(command.definition);
    if (key && (command.apply_to == "exchanges" || command.apply_to == "streams"))
        return fmt::format("{} does not apply to {}; set it for queues", *key, command.apply_to);
    const auto age = command.definition.find("max-age");
    if (!age || !age->string() || parse_age(*age->string())) return {};
    return fmt::format("{} is not a valid max age", term(*age));
}

Bytes fault_in_mirroring(const PutPolicy& command) {
    std::vector<amqp::TableView::Entry> entries;
    for (const auto& entry : command.definition.view())
        if (entry.first.starts_with("ha-")) entries.push_back(entry);
    if (entries.empty()) return {};
    return unknown_entries(entries) + " are not recognised policy settings";
}

std::optional<std::uint64_t> find_limit(const amqp::Table& limits, ByteView key) {
    if (limits.empty()) return std::nullopt;
    const auto value = limits.find(key);
    if (!value || value->integer().value_or(-1) < 0) return std::nullopt;
    return static_cast<std::uint64_t>(*value->integer());
}

Bytes fault_in_limits(const PutLimits& command) {
    std::vector<amqp::TableView::Entry> unknown;
    for (const auto& entry : command.limits.view()) {
        const ByteView second = command.of_user ? "max-channels" : "max-queues";
        if (entry.first != "max-connections" && entry.first != second)
            unknown.push_back(entry);
        else if (!entry.second.integer())
            return fmt::format(
                "{} should be a number, actually was {}", entry.first, term(entry.second));
    }
    if (unknown.empty()) return {};
    return fmt::format(
        "Unrecognised terms {} in {}",
        unknown_entries(unknown),
        command.of_user ? "user-limits" : "limits");
}

}  // namespace lvt::broker
