#include "broker/member/member_replacement.h"

#include "broker/config/host/machine.h"
#include "broker/core/record/queue_record.h"
#include "broker/core/topology/topology.h"
#include "broker/node/queue_rescue.h"

#include <algorithm>
#include <memory>

namespace lvt::broker {

using cluster::NodeId;

namespace {

std::vector<OldData> find_old_data(const std::filesystem::path& data_dir, LogSink& log) {
    const Result<std::vector<SetAside>> found = list_set_aside(data_dir);
    if (found.has_error()) {
        log.log(LogLevel::warning, "cluster: {}", found.error().message);
        return {};
    }
    std::vector<OldData> old_data;
    for (const SetAside& data : *found) {
        old_data.push_back(
            {.directory = data.directory,
             .id = data.state.id,
             .disposable = has_mark(data.directory, SetAsideMark::disposable),
             .incomplete = has_mark(data.directory, SetAsideMark::incomplete),
             .kept = has_mark(data.directory, SetAsideMark::kept),
             .bytes = set_aside_bytes(data.directory)});
    }
    return old_data;
}

std::vector<DelayingExchange> durable_delaying_exchanges(const Topology& topology) {
    std::vector<DelayingExchange> found;
    for (const auto& [vhost_name, vhost] : topology.vhosts()) {
        for (const auto& [name, exchange] : vhost->exchanges()) {
            if (!exchange->delays || !exchange->durable) continue;
            const storage::QueueUid replicated =
                exchange->replicates_delays() ? exchange->delay_queue()->uid : storage::QueueUid{};
            found.push_back({vhost_name, name, replicated});
        }
    }
    return found;
}

}  // namespace

MemberReplacement::MemberReplacement(
    const std::filesystem::path& data_dir, const Core& core, CoreThread& thread,
    ClusterServer& cluster, LogSink& log)
    : core_(core),
      thread_(thread),
      cluster_(cluster),
      log_(log),
      process_(find_old_data(data_dir, log), core.topology(), *this, log) {}

void MemberReplacement::check() {
    if (!cluster_.status().removed) process_.check();
}

std::vector<NodeId> MemberReplacement::others() const { return cluster_.status().others; }

std::vector<PeerFacts> MemberReplacement::peers() const { return peer_facts(cluster_.status()); }

bool MemberReplacement::has_disk_alarm() const { return core_.alarm().disk; }

std::optional<std::uint64_t> MemberReplacement::free_bytes(const Path& directory) const {
    const Result<Volume> volume = volume_of(directory);
    return volume.has_value() ? std::optional(volume->free_bytes) : std::nullopt;
}

bool MemberReplacement::is_copying() const {
    return std::ranges::any_of(core_.shard_status(), &ShardStatus::is_behind);
}

void MemberReplacement::propose(std::vector<MetadataCommand> commands, Done done) {
    thread_.administer(
        ChangeDefinitions{std::move(commands), {}},
        [done = std::move(done)](const AdminReply&) { done(); });
}

void MemberReplacement::forget(NodeId member, Done done) {
    cluster_.forget(
        cluster::to_text(member),
        [this, done = std::move(done)](const ClusterOutcome&) { thread_.loop().post(done); });
}

void MemberReplacement::run_job(
    const Path& directory, std::function<Result<void>()> job, JobDone done) {
    jobs_.start("set-aside", [this, directory, job = std::move(job), done = std::move(done)] {
        const Result<void> result = job();
        if (jobs_.is_stopping()) return;
        if (result.has_error())
            log_.log(
                LogLevel::error, "cluster: {}: {}", directory.string(), result.error().message);
        const JobResult ended{result.has_value(), has_mark(directory, SetAsideMark::incomplete)};
        thread_.loop().post([done, ended] { done(ended); });
    });
}

bool MemberReplacement::store(AdminRequest request) {
    auto shared = std::make_shared<AdminRequest>(std::move(request));
    return jobs_.ask([this, shared](const BackgroundJobs::Reply& reply) {
        thread_.administer(std::move(*shared), [reply](const AdminReply& answer) {
            // The messages of an exchange that has been deleted meanwhile are not needed.
            reply(
                answer.outcome == AdminOutcome::done || answer.outcome == AdminOutcome::not_found);
        });
    });
}

void MemberReplacement::rescue(
    const Path& directory, const std::vector<const QueueEntry*>& queues, JobDone done) {
    QueueRescue rescue{directory, {}, [this](Bytes payload) {
                           return store(RestoreMessages{std::move(payload)});
                       }};
    for (const QueueEntry* const queue : queues)
        rescue.queues.push_back({queue->uid, queue->record() ? queue->record()->next_seq() : 1});
    run_job(
        directory,
        [this, rescue = std::move(rescue)] { return rescue_queues(rescue, log_); },
        std::move(done));
}

void MemberReplacement::rescue_delayed(const Path& directory, JobDone done) {
    DelayRescue rescue{
        directory,
        durable_delaying_exchanges(core_.topology()),
        [this](const DelayingExchange& exchange, storage::ColdBatch messages) {
            return store(
                RestoreDelayed{
                    exchange.vhost,
                    exchange.name,
                    std::make_shared<const storage::ColdBatch>(std::move(messages))});
        }};
    run_job(
        directory,
        [this, rescue = std::move(rescue)]() -> Result<void> {
            LVT_TRY(rescue_delays(rescue, log_));
            // Without the mark, a restart copies the messages again, or keeps the directory.
            (void)put_mark(rescue.directory, SetAsideMark::disposable);
            return {};
        },
        std::move(done));
}

void MemberReplacement::discard_messages(const Path& directory, JobDone done) {
    run_job(
        directory, [directory] { return discard_set_aside_messages(directory); }, std::move(done));
}

void MemberReplacement::delete_directory(const Path& directory) {
    jobs_.start("set-aside", [this, directory] {
        const Result<void> deleted = delete_set_aside(directory);
        log_.log(
            deleted.has_error() ? LogLevel::warning : LogLevel::info,
            "cluster: the replicas are complete again; {} {}",
            directory.string(),
            deleted.has_error() ? "cannot be deleted: " + deleted.error().message
                                : std::string("is deleted"));
    });
}

void MemberReplacement::mark_as_kept(const Path& directory) {
    (void)put_mark(directory, SetAsideMark::kept);
}

void MemberReplacement::clear_incomplete(const Path& directory) {
    remove_mark(directory, SetAsideMark::incomplete);
}

}  // namespace lvt::broker
