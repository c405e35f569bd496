// Applies the configuration's CoreRules to definitions: how many objects may exist, and what a new
// virtual host starts with. The node that receives a request applies its own configuration.
#pragma once

#include "broker/config/core_rules.h"
#include "broker/core/api/metadata_command.h"
#include "broker/core/api/queue_settings.h"
#include "protocol/amqp/amqp_error.h"
#include "protocol/base/random.h"

#include <vector>

namespace lvt::broker {

class Topology;

/// Fails with precondition_failed if a client may not declare one more queue of that type.
amqp::AmqpResult<void> check_new_queue(
    const Topology& topology, const ResourceLimits& limits, ByteView name, QueueType type);
/// Fails with precondition_failed if a client may not declare one more exchange of that type.
amqp::AmqpResult<void> check_new_exchange(
    const Topology& topology, const ResourceLimits& limits, ByteView vhost, ByteView name,
    ByteView type);
/// Returns which limit `commands` would exceed, or an empty string.
Bytes exceeded_limit(
    const Topology& topology, const ResourceLimits& limits,
    const std::vector<MetadataCommand>& commands);

/// Inserts the defaults right after each command that creates a virtual host, so that later
/// commands override them. `random` salts the passwords.
void add_vhost_defaults(
    const Topology& topology, const CoreRules& rules, Random& random,
    std::vector<MetadataCommand>& commands);
/// Returns the first invalid pattern or policy with its key, or an empty string.
Bytes vhost_defaults_error(const VhostDefaults& defaults);

}  // namespace lvt::broker
