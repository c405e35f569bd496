// Administration: operators' requests from HTTP or ctl. They are checked and applied in order, and
// answered when their changes are durable.
#pragma once

#include "broker/core/definitions/cluster_changes.h"
#include "broker/core/definitions/import_check.h"

#include <deque>
#include <functional>
#include <memory>

namespace lvt::broker {

class Definitions;
class Dispatcher;
class QueueClosing;
class Sessions;
class Shards;

class Administration {
public:
    Administration(
        CoreContext& core, Sessions& sessions, Dispatcher& dispatcher, Shards& shards,
        Definitions& definitions, ClusterChanges& changes, QueueClosing& closing)
        : core_(core),
          sessions_(sessions),
          dispatcher_(dispatcher),
          shards_(shards),
          definitions_(definitions),
          changes_(changes),
          closing_(closing) {}

    // Each AdminRequest has one overload, which ends in answer() or answer_when_durable().
    void administer(AdminId id, ChangeDefinitions& request);
    void administer(AdminId id, PurgeQueue& request);
    void administer(AdminId id, RemoveQueue& request);
    void administer(AdminId id, CloseConnections& request);
    void administer(AdminId id, const HandOverShard& request);
    void administer(AdminId id, const ShortenShardLog& request);

    void answer(AdminId id, AdminReply reply);
    /// Answers when all changes so far are durable.
    void answer_when_durable(AdminId id, AdminReply reply);
    /// Returns the queue after running its pending deliveries. If it does not exist or is at
    /// another node, answers the request and returns null.
    Queue* queue_here(AdminId id, ByteView vhost, ByteView name);
    bool is_importing() const { return !imports_.empty(); }
    /// Continues the imports for as long as the turn's share of client work allows.
    void resume();
    /// Repeats the purges and deletions that had to wait for their queues.
    void resume_delayed();

private:
    // These wait for the queue until `deadline` if necessary.
    void purge(AdminId id, const PurgeQueue& request, Milliseconds deadline);
    void remove(AdminId id, const RemoveQueue& request, Milliseconds deadline);

    /// Returns true if the import has more to do.
    bool step(Import& import);
    void place_queue(MetadataCommand& command);
    /// Returns the queue after running its pending deliveries, or null if it does not exist.
    QueueEntry* queue_to_operate(ByteView vhost, ByteView name);

    CoreContext& core_;
    Sessions& sessions_;
    Dispatcher& dispatcher_;
    Shards& shards_;
    Definitions& definitions_;
    ClusterChanges& changes_;
    QueueClosing& closing_;
    /// Only the first import is in progress.
    std::deque<std::unique_ptr<Import>> imports_;
    std::vector<std::function<void()>> delayed_;
};

}  // namespace lvt::broker
