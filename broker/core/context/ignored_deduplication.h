// Logs a warning about each deduplication argument that has no effect. Such an argument cannot be
// rejected, because earlier versions accepted it. Clients redeclare often, so a warning that has
// been logged recently is not repeated.
#pragma once

#include "broker/core/context/core_context.h"

namespace lvt::broker {

/// `arguments` are the queue's own, or those of a redeclare. Requires current settings.
void warn_of_ignored_deduplication(
    CoreContext& core, const QueueEntry& queue, const amqp::Table& arguments);
void warn_of_exchange_deduplication(
    CoreContext& core, ByteView vhost, ByteView exchange, const amqp::Table& arguments);
/// Checks the exchange or the policy that the command defines, if any.
void warn_of_ignored_deduplication(CoreContext& core, const MetadataCommand& command);
/// Checks all exchanges and policies.
void warn_of_ignored_deduplication(CoreContext& core);

}  // namespace lvt::broker
