// Policies: patterns of names -> arguments of queues and exchanges, changed while these live (RabbitMQ's rabbit_policy).
//
// Of the policies that match by name and kind the one with the highest priority holds, alone; an operator policy, chosen in the
// same way, is laid over it, and of a number that both have the smaller one holds.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "broker/core/api/queue_settings.h"
#include "broker/core/topology/policies.h"

namespace lvt::broker {

/// What a policy may apply to.
enum class PolicySubject : std::uint8_t { classic_queue, quorum_queue, stream, exchange };

/// The first subjects are in the order of QueueType.
constexpr PolicySubject policy_subject(QueueType type) { return static_cast<PolicySubject>(type); }

/// Null where none matches; among equals in priority the first by name.
const Policies::value_type* find_policy(
    const Policies& policies, PolicySubject subject, ByteView name,
    const Compatibility& compatibility);

/// Returns the policy that holds the queue's RedrivePolicy, or null. find_policy() skips it.
const Policies::value_type* find_redrive_policy(
    const Policies& policies, PolicySubject subject, ByteView name);

/// Lays each policy over the earlier ones. Any may be null. The result is sorted by key.
amqp::Table merge_definitions(std::initializer_list<const Policies::value_type*> policies);

/// What a policy says has more than one copy of a queue: its ha-mode, as RabbitMQ takes it for mirrored queues.
bool asks_for_copies(const amqp::Table& definition);

/// invalid where the pattern is no regular expression.
Result<Policy> make_policy(const PutPolicy& command);

/// What is wrong with it, in the words that rabbitmqctl prints behind "Validation failed"; empty: nothing.
Bytes fault_in_policy(const PutPolicy& command);
/// Returns RabbitMQ 4's complaint about the ha-* keys of a policy, or an empty string.
Bytes fault_in_mirroring(const PutPolicy& command);
/// Checks what earlier versions have accepted and stored. A replay must not refuse that, so
/// fault_in_policy() leaves it out.
Bytes fault_in_new_policy(const PutPolicy& command);
/// Is this a key that policies (or operator policies) may have?
bool is_policy_key(ByteView key, bool of_operator);

/// Is it a word for apply-to?
bool is_policy_scope(ByteView apply_to);

/// max-connections, max-queues, max-channels of a PutLimits; nothing where there is no such limit or it is negative.
std::optional<std::uint64_t> find_limit(const amqp::Table& limits, ByteView key);
/// As fault_in_policy.
Bytes fault_in_limits(const PutLimits& command);

}  // namespace lvt::broker
