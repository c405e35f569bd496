// MemberReplacement finishes what set_aside() has begun. It carries out the steps of RepairProcess
// on this node's files, core and cluster.
#pragma once

#include "broker/core/core.h"
#include "broker/member/cluster_server.h"
#include "broker/member/repair_process.h"
#include "broker/net/lanes/core_thread.h"
#include "broker/node/background_jobs.h"
#include "broker/node/set_aside.h"

#include <functional>
#include <string>
#include <vector>

namespace lvt::broker {

/// All calls are made on the core's thread.
class MemberReplacement final : private RepairHost {
public:
    /// The references must outlive it.
    MemberReplacement(
        const std::filesystem::path& data_dir, const Core& core, CoreThread& thread,
        ClusterServer& cluster, LogSink& log);
    MemberReplacement(const MemberReplacement&) = delete;
    MemberReplacement& operator=(const MemberReplacement&) = delete;

    /// RepairProcess describes these four.
    void check();
    bool is_under_way() const { return process_.is_under_way(); }
    void add_problems(std::vector<std::string>& problems) const { process_.add_problems(problems); }
    void accept_loss() { process_.accept_loss(); }

private:
    std::vector<cluster::NodeId> others() const override;
    std::vector<PeerFacts> peers() const override;
    bool has_disk_alarm() const override;
    std::optional<std::uint64_t> free_bytes(const Path& directory) const override;
    bool is_copying() const override;
    void propose(std::vector<MetadataCommand> commands, Done done) override;
    void forget(cluster::NodeId member, Done done) override;
    void rescue(
        const Path& directory, const std::vector<const QueueEntry*>& queues, JobDone done) override;
    void rescue_delayed(const Path& directory, JobDone done) override;
    void discard_messages(const Path& directory, JobDone done) override;
    void delete_directory(const Path& directory) override;
    void mark_as_kept(const Path& directory) override;
    void clear_incomplete(const Path& directory) override;

    /// Runs `job` on a thread of its own, and then `done` on the core's.
    void run_job(const Path& directory, std::function<Result<void>()> job, JobDone done);
    /// Blocks until the core has carried the request out. Returns false if it has not.
    bool store(AdminRequest request);

    const Core& core_;
    CoreThread& thread_;
    ClusterServer& cluster_;
    LogSink& log_;
    RepairProcess process_;
    /// The jobs use the members above.
    BackgroundJobs jobs_{thread_.loop()};
};

}  // namespace lvt::broker
