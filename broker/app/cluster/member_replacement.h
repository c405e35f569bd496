// MemberReplacement finishes what set_aside() has begun. Once the node has joined as a new member,
// it removes the old member from the cluster, and deletes the old data when the replicas are
// complete again. Data that exists nowhere else is left to the operator.
#pragma once

#include "broker/app/cluster/cluster_server.h"
#include "broker/app/node/set_aside.h"
#include "broker/core/core.h"
#include "broker/net/amqp/core_thread.h"

#include <thread>
#include <vector>

namespace lvt::broker {

/// All calls are made on the core's thread.
class MemberReplacement {
public:
    /// The references must outlive it.
    MemberReplacement(
        const std::filesystem::path& data_dir, const Core& core, CoreThread& thread,
        ClusterServer& cluster, LogSink& log);
    ~MemberReplacement();
    MemberReplacement(const MemberReplacement&) = delete;
    MemberReplacement& operator=(const MemberReplacement&) = delete;

    /// Takes the next steps. Requires that the node has caught up with the cluster's definitions.
    void check();

private:
    struct OldMember {
        SetAside data;
        /// This process has seen that all of the member's durable queues are replicated.
        bool disposable = false;
        /// A request to the cluster is outstanding.
        bool busy = false;
        bool warned = false;
        bool finished = false;
    };

    void check_member(OldMember& old);
    void check_former_member(OldMember& old);
    /// Moves the replicas of a member that has to stay in the cluster to other nodes.
    void release_replicas(OldMember& old);
    bool are_replicas_complete(cluster::NodeId old) const;

    const Core& core_;
    CoreThread& thread_;
    ClusterServer& cluster_;
    LogSink& log_;
    /// The size is fixed after construction, so callbacks may refer to the elements.
    std::vector<OldMember> old_members_;
    std::vector<std::thread> deletions_;
};

}  // namespace lvt::broker
