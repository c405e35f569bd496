// Detects stored messages that cannot be read. The rule is the same for every cause: the queue's
// record says that a message exists, and the store does not return it in a form that decodes.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/queue/page_codec.h"

#include <vector>

namespace lvt::broker {

/// Returns the messages in [from, to) that exist and that the batch does not have, ascending.
/// Requires that the batch covers the range and that the queue has a record on this node.
std::vector<storage::Seq> find_unreadable(
    const QueueEntry& queue, const LoadedBatch& batch, storage::Seq from, storage::Seq to);

/// Returns the unreadable messages of the batch that another replica may have intact. That leaves
/// out those which were stored malformed.
std::vector<storage::Seq> find_lost(const QueueEntry& queue, const LoadedBatch& batch);

/// Stops the queue in front of the message `seq`, and reports that.
void note_damage(
    CoreContext& core, const QueueEntry& queue, const LoadedBatch& batch, storage::Seq seq);

/// Stops the queue in front of a page that cannot be read, and reports that.
void note_damaged_page(CoreContext& core, Queue& queue);

}  // namespace lvt::broker
