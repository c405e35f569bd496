// Administration: operators' requests from HTTP or ctl. They are checked and applied in order, and
// answered when their changes are durable.
#pragma once

#include "broker/core/definitions/cluster_changes.h"
#include "broker/core/definitions/import_check.h"

#include <deque>
#include <memory>

namespace lvt::broker {

class Definitions;
class Dispatcher;
class Sessions;
class Shards;

class Administration {
public:
    Administration(
        CoreContext& core, Sessions& sessions, Dispatcher& dispatcher, Shards& shards,
        Definitions& definitions, ClusterChanges& changes)
        : core_(core),
          sessions_(sessions),
          dispatcher_(dispatcher),
          shards_(shards),
          definitions_(definitions),
          changes_(changes) {}

    // One overload for each AdminRequest; each ends in answer() or answer_when_durable().
    void administer(AdminId id, ChangeDefinitions& request);
    void administer(AdminId id, PurgeQueue& request);
    void administer(AdminId id, RemoveQueue& request);
    void administer(AdminId id, CloseConnections& request);
    void administer(AdminId id, const HandOverShard& request);
    void administer(AdminId id, const ShortenShardLog& request);

    void answer(AdminId id, AdminReply reply);
    /// When all that was collected so far is durable.
    void answer_when_durable(AdminId id, AdminReply reply);
    /// Null: there is none, or it lives at another node, and that has been answered. What its consumers are to have has been handed out.
    Queue* queue_here(AdminId id, ByteView vhost, ByteView name);
    bool is_importing() const { return !imports_.empty(); }
    /// Imports take turns with everybody else.
    void go_on();

private:
    /// True where there is more to do.
    bool go_on(Import& import);
    void make_own(MetadataCommand& command);
    /// What its consumers are to have has been handed out. Null: there is none.
    QueueEntry* queue_to_operate(ByteView vhost, ByteView name);

    CoreContext& core_;
    Sessions& sessions_;
    Dispatcher& dispatcher_;
    Shards& shards_;
    Definitions& definitions_;
    ClusterChanges& changes_;
    /// The first one is under way.
    std::deque<std::unique_ptr<Import>> imports_;
};

}  // namespace lvt::broker
