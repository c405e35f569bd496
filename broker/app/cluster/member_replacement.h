// MemberReplacement finishes what set_aside() has begun. Once the node has joined as a new member,
// it takes over the old member's unreplicated queues, removes the old member from the cluster, and
// deletes the old data when the replicas are complete again.
#pragma once

#include "broker/app/cluster/cluster_server.h"
#include "broker/app/node/set_aside.h"
#include "broker/core/core.h"
#include "broker/net/amqp/core_thread.h"

#include <atomic>
#include <string>
#include <thread>
#include <vector>

namespace lvt::broker {

struct QueueEntry;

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
    /// Adds a sentence for each directory that waits for the cluster or for an operator.
    void add_problems(std::vector<std::string>& problems) const;
    /// Gives up the messages that could not be restored, so that the old data can be deleted.
    void accept_loss();

private:
    struct OldMember {
        SetAside data;
        /// These mirror the directory's marks.
        bool disposable = false;
        bool incomplete = false;
        /// A request to the cluster or a rescue is outstanding.
        bool busy = false;
        /// The messages of its unreplicated queues are in the new store.
        bool rescued = false;
        /// The rescue has failed, so the queues are left to the operator or the next start.
        bool unreadable = false;
        /// The directory has been searched for messages that the cluster does not know of.
        bool searched = false;
        bool releasing = false;
        bool warned = false;
        bool finished = false;
    };

    void check_member(OldMember& old);
    void check_former_member(OldMember& old);
    /// Copies the messages of the queues into the new store, on a thread of its own.
    void rescue(OldMember& old, const std::vector<const QueueEntry*>& queues);
    /// Blocks until the payload is durable. Returns false if the node stops.
    bool store_rescued(Bytes payload);
    void on_rescued(OldMember& old, const Result<void>& result);
    /// Marks the directory as disposable unless delayed messages may wait only there.
    void search(OldMember& old);
    /// Makes this node the owner of the queues.
    void take_over(OldMember& old, const std::vector<const QueueEntry*>& queues);
    /// Moves the replicas of a member that has to stay in the cluster to other nodes.
    void release_replicas(OldMember& old);
    bool are_replicas_complete(cluster::NodeId old) const;

    const Core& core_;
    CoreThread& thread_;
    ClusterServer& cluster_;
    LogSink& log_;
    /// The size is fixed after construction, so callbacks may refer to the elements.
    std::vector<OldMember> old_members_;
    bool has_joined_ = false;
    std::atomic<bool> stopping_{false};
    std::vector<std::thread> threads_;
};

}  // namespace lvt::broker
