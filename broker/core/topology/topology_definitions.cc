// The part of the topology that is about how things behave: policies, topic permissions, limits, descriptions.
#include "broker/core/api/link_queues.h"
#include "broker/core/api/tables.h"
#include "broker/core/topology/queue_attributes.h"
#include "broker/core/topology/topology.h"
#include "broker/core/topology/vhost_parameter.h"

#include <algorithm>
#include <ranges>

namespace lvt::broker {
const VhostDefinitions& Topology::definitions(ByteView vhost) const {
    static const VhostDefinitions kNone;
    const auto found = vhost_definitions_.find(vhost);
    return found == vhost_definitions_.end() ? kNone : found->second;
}

Result<void> Topology::apply_one(const PutPolicy& command) {
    VirtualHost* const vhost = find_vhost(command.vhost);
    if (!vhost) return {};
    auto policy = make_policy(command);
    if (policy.has_error()) return std::move(policy).error();
    VhostDefinitions& all = vhost_definitions_[command.vhost];
    auto& policies = command.of_operator ? all.operator_policies : all.policies;
    const std::optional<Policy> old = policies.take(command.name);
    refresh_policies(*vhost, policies.add(command.name, std::move(*policy)));
    if (old && old->pattern != command.pattern) refresh_policies(*vhost, *old);
    return {};
}

Result<void> Topology::apply_one(const DeletePolicy& command) {
    VirtualHost* const vhost = find_vhost(command.vhost);
    if (!vhost) return {};
    VhostDefinitions& all = vhost_definitions_[command.vhost];
    auto& policies = command.of_operator ? all.operator_policies : all.policies;
    if (const auto old = policies.take(command.name)) refresh_policies(*vhost, *old);
    return {};
}

Result<void> Topology::apply_one(const PutLimits& command) {
    if (command.of_user) {
        users_.set_limits(command.name, command.limits);
    } else if (find_vhost(command.name)) {
        vhost_definitions_[command.name].limits = command.limits;
    }
    return {};
}

Result<void> Topology::apply_one(const DescribeVhost& command) {
    if (!find_vhost(command.name)) return {};
    VhostDefinitions& all = vhost_definitions_[command.name];
    all.description = command.description;
    all.tags = command.tags;
    all.default_queue_type = command.default_queue_type;
    return {};
}

Result<void> Topology::apply_one(const PutGlobalParameter& command) {
    global_parameters_[command.name] = command.value;
    note_attributes(command.name);
    return {};
}

Result<void> Topology::apply_one(const DeleteGlobalParameter& command) {
    global_parameters_.erase(command.name);
    note_attributes(command.name);
    return {};
}

void Topology::note_attributes(ByteView global_name) {
    const std::optional<VhostParameter> parameter = as_queue_attributes(global_name);
    if (!parameter) return;
    const VirtualHost* const vhost = find_vhost(parameter->vhost);
    const QueueEntry* const queue = vhost ? vhost->find_queue(parameter->name) : nullptr;
    if (queue) changed_queues_.push_back(queue->uid);
}

namespace {

/// An operator policy's length limits stay, because a full parking queue rejects publishes.
amqp::Table without_discarding_keys(const amqp::Table& policy) {
    constexpr ByteView kKeys[] = {
        "delivery-limit", "expires", "message-ttl", "overflow", "poison-returns"};
    amqp::Table out;
    for (const auto& [key, value] : policy.view())
        if (std::ranges::count(kKeys, ByteView(key)) == 0) out.add_value(key, value);
    return out;
}

/// True where something has changed.
template <class Resource>
bool refresh(
    Resource& resource, ByteView name, PolicySubject subject, const VhostDefinitions& all,
    const Compatibility& compatibility, bool keeps_messages = false) {
    const auto* const policy =
        keeps_messages ? nullptr : find_policy(all.policies, subject, name, compatibility);
    const auto* const operators = find_policy(all.operator_policies, subject, name, compatibility);
    const auto* const redrive =
        keeps_messages ? nullptr : find_redrive_policy(all.policies, subject, name);
    resource.policy_name = policy ? policy->first : redrive ? redrive->first : Bytes();
    resource.operator_policy_name = operators ? operators->first : Bytes();
    amqp::Table merged = merge_definitions({policy, redrive, operators});
    if (keeps_messages) merged = without_discarding_keys(merged);
    if (merged == resource.policy) return false;
    resource.policy = std::move(merged);
    return true;
}

}  // namespace

bool Topology::refresh_policy(QueueEntry& queue) {
    const PolicySubject subject = policy_subject(queue.settings.type);
    const bool parks = has_purpose(queue.arguments, kParkingPurpose) || is_table_name(queue.name);
    return refresh(
        queue, queue.name, subject, definitions(queue.vhost->name()), compatibility_, parks);
}

void Topology::refresh_policy(Exchange& exchange, ByteView vhost) {
    refresh(exchange, exchange.name(), PolicySubject::exchange, definitions(vhost), compatibility_);
}

void Topology::refresh_policies(VirtualHost& vhost, const Policy& policy) {
    const Bytes prefix = literal_prefix(policy.pattern);
    const auto matching = [&](const auto& by_name) {
        return std::ranges::subrange(by_name.lower_bound(prefix), by_name.end()) |
               std::views::take_while(
                   [&](const auto& at) { return at.first.starts_with(prefix); }) |
               std::views::filter([&](const auto& at) { return policy.regex.matches(at.first); });
    };
    for (const auto& [name, exchange] : matching(vhost.exchanges()))
        refresh_policy(*exchange, vhost.name());
    for (const auto& [name, queue] : matching(vhost.queues())) {
        if (!refresh_policy(*queue)) continue;
        changed_queues_.push_back(queue->uid);
        note_placement(*queue);
    }
}

void Topology::append_definitions(ByteView vhost, std::vector<MetadataCommand>& out) const {
    const auto found = vhost_definitions_.find(vhost);
    if (found == vhost_definitions_.end()) return;
    const Bytes name(vhost);
    const VhostDefinitions& all = found->second;
    if (!all.description.empty() || !all.tags.empty() || !all.default_queue_type.empty())
        out.push_back(DescribeVhost{name, all.description, all.tags, all.default_queue_type});
    if (!all.limits.empty()) out.push_back(PutLimits{false, name, all.limits});
    for (const bool of_operator : {false, true}) {
        for (const auto& [policy_name, policy] :
             of_operator ? all.operator_policies : all.policies) {
            out.push_back(PutPolicy{
                name,
                policy_name,
                of_operator,
                policy.pattern,
                policy.apply_to,
                policy.priority,
                policy.definition,
                policy.needs_all_keys});
        }
    }
}

}  // namespace lvt::broker
