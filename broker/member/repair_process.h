// RepairProcess decides the steps of a repair. Once the node has joined as a new member, it takes
// over the messages that only the old member had, removes the old member from the cluster, and
// deletes the old data. The new member gets its vote only after that removal (Membership).
//
// It does no I/O. MemberReplacement carries its steps out.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "broker/member/peer_facts.h"
#include "protocol/base/log_sink.h"

#include <filesystem>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace lvt::broker {

class Topology;
struct QueueEntry;
struct RepairView;

/// Returns the shards that have a queue or a delay queue.
[[nodiscard]] std::set<cluster::NodeId> find_used_shards(const Topology& topology);

/// Returns true if this node has a queue that a later ID of the same node has taken over. Its data
/// directory has then been rolled back to before a repair.
[[nodiscard]] bool predates_repair(const Topology& topology);

/// Describes a directory set-aside-ID.
struct OldData {
    std::filesystem::path directory;
    cluster::NodeId id;
    /// These mirror the directory's marks (SetAsideMark).
    bool disposable = false;
    bool incomplete = false;
    bool kept = false;
    /// The size of the old messages, or 0 once they are deleted.
    std::uint64_t bytes = 0;
};

/// The node that is being repaired. It calls each callback later, on the process's thread.
class RepairHost {
public:
    using Path = std::filesystem::path;
    using Done = std::function<void()>;
    struct JobResult {
        bool succeeded = false;
        /// The directory has SetAsideMark::incomplete after the job.
        bool incomplete = false;
    };
    using JobDone = std::function<void(JobResult)>;

    /// Returns the IDs of the other members.
    virtual std::vector<cluster::NodeId> others() const = 0;
    virtual std::vector<PeerFacts> peers() const = 0;
    virtual bool has_disk_alarm() const = 0;
    /// Returns the free space of the directory's volume, or nothing if that is unknown.
    virtual std::optional<std::uint64_t> free_bytes(const Path& directory) const = 0;
    /// Returns true if a replica on this node is still syncing.
    virtual bool is_copying() const = 0;

    /// These two requests to the cluster may fail. The process then repeats them.
    virtual void propose(std::vector<MetadataCommand> commands, Done done) = 0;
    virtual void forget(cluster::NodeId member, Done done) = 0;
    /// Copies the messages of the queues into the new store.
    virtual void rescue(
        const Path& directory, const std::vector<const QueueEntry*>& queues, JobDone done) = 0;
    /// Copies the delayed messages that are in no shard, and marks the directory as disposable.
    virtual void rescue_delayed(const Path& directory, JobDone done) = 0;
    /// Deletes the messages in the directory, but neither its identity nor its marks.
    virtual void discard_messages(const Path& directory, JobDone done) = 0;
    virtual void delete_directory(const Path& directory) = 0;
    virtual void mark_as_kept(const Path& directory) = 0;
    virtual void clear_incomplete(const Path& directory) = 0;

protected:
    ~RepairHost() = default;
};

class RepairProcess {
public:
    /// `old_data` has the most recent directory last. The references must outlive the process.
    RepairProcess(
        const std::vector<OldData>& old_data, const Topology& topology, RepairHost& host,
        LogSink& log);
    RepairProcess(const RepairProcess&) = delete;
    RepairProcess& operator=(const RepairProcess&) = delete;

    /// Takes the next steps. It is called every second, once the node has caught up with the
    /// cluster's definitions.
    void check();
    bool is_under_way() const;
    /// Adds a sentence for each repair that waits for the cluster or for an operator.
    void add_problems(std::vector<std::string>& problems) const;
    /// Gives up the messages that could not be restored, so that the old data can be deleted.
    void accept_loss();

private:
    using Members = std::vector<cluster::NodeId>;

    struct OldMember : OldData {
        /// A request to the cluster or a job is outstanding.
        bool busy = false;
        /// The messages of its unreplicated queues are in the new store.
        bool rescued = false;
        /// A rescue has failed, so its messages are left to the operator or the next start.
        bool unreadable = false;
        bool releasing = false;
        bool warned = false;
        bool finished = false;
        /// This says why the repair cannot continue, or is empty.
        std::string obstacle = {};
        /// The obstacle has been there for this many checks.
        unsigned obstructed_checks = 0;
    };

    /// Returns the members that this directory has to replace. The first one that is not
    /// read yet also replaces the IDs of this node whose data is gone, as after a restore.
    Members members_of(const OldMember& old, const Members& others) const;
    RepairView view_of(cluster::NodeId old) const;
    /// These two return the obstacle that they have met, or an empty string.
    std::string check_members(OldMember& old, const Members& members);
    std::string check_former_member(OldMember& old);
    void note_obstacle(OldMember& old, std::string obstacle);
    /// Removes an ID of this node that has left no data here, unless it has queues of its own.
    void remove_abandoned(const Members& others);
    void forget(cluster::NodeId member, bool& busy);

    /// Marks the directory as busy, and returns the callback for the job's end.
    RepairHost::JobDone begin_job(OldMember& old, std::function<void(bool succeeded)> done);
    void rescue(OldMember& old, const std::vector<const QueueEntry*>& queues);
    void rescue_delayed(OldMember& old);
    /// Makes this node the owner of the queues.
    void take_over(OldMember& old, const std::vector<const QueueEntry*>& queues);
    /// Moves the replicas of members that have to stay in the cluster to other nodes.
    void release_replicas(OldMember& old, const Members& members);
    bool has_room(const OldMember& old) const;
    /// Deletes the old messages early if the new replicas need the space. Returns true if it does.
    bool make_room(OldMember& old, const RepairView& view);

    const Topology& topology_;
    RepairHost& host_;
    LogSink& log_;
    /// The size is fixed after construction, so callbacks may refer to the elements.
    std::vector<OldMember> old_members_;
    bool has_joined_ = false;
    bool removes_abandoned_ = false;
    std::string abandoned_problem_;
};

}  // namespace lvt::broker
