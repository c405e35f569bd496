// Runs the queue of a table (api/tables.h) at its leader. The table takes each message from the
// queue and settles the one that it replaces, so a restart or a failover rebuilds it by reading the
// queue again. Its consumers get copies.
#pragma once

#include "broker/core/delivery/paging.h"

namespace lvt::broker {

// Except for end_of_table(), the functions require that the queue has a table.

/// Takes the queue's ready messages, and serves its consumers if `may_deliver`.
void run_table(CoreContext& core, Paging& paging, Queue& queue, bool may_deliver);
/// Returns true if the message is no write of the table, misses the will that it changes, or finds no memory.
bool table_refuses(CoreContext& core, Queue& queue, const Message& message);
/// Erases all entries but the wills, and returns their number.
std::uint64_t clear_table(CoreContext& core, Queue& queue);

/// Returns the message that ends a read of the table with this name.
MessagePtr end_of_table(MessagePool& pool, ShortView table);
/// The keys of the entries that belong to this queue begin with the result.
Bytes owner_prefix(storage::QueueUid owner);

}  // namespace lvt::broker
