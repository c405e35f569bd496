#include "broker/app/node/cluster_recovery.h"

#include "broker/app/node/durable_storage.h"
#include "broker/core/replication/log_salvage.h"
#include "cluster/node/state_file.h"
#include "cluster/raft/log_record.h"
#include "storage/durable_file.h"
#include "storage/posix_fs.h"
#include "storage/store_copy.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>

namespace lvt::broker {
namespace {

constexpr const char* kRecoveryMark = "recover";

/// Returns the commit with which a node notes that its metadata log is empty, and not lost.
Bytes empty_metadata_log() {
    cluster::LogRecordWriter log;
    log.reset();
    storage::RecordWriter record;
    record.group(cluster::kMetadataGroup.value(), log.take().join());
    return record.take();
}

/// DurableStore::close() waits for the appended commits, so only a failure needs an event.
storage::StoreEvents salvage_events(std::atomic<bool>& failed, LogSink& log) {
    storage::StoreEvents events;
    events.on_durable = [](storage::Lsn) {};
    events.on_want_snapshot = [](storage::Lsn) {};
    events.on_retired = [](storage::Lsn) {};
    events.on_fatal = [&failed, &log](const Error& error) {
        log.log(LogLevel::critical, "recover_cluster: {}", error.message);
        failed = true;
    };
    return events;
}

/// Appends the ends of the shard logs and an empty metadata log to the journal. Returns the last
/// commit before that empty log.
Result<storage::Lsn> salvage_logs(
    cluster::NodeId node, storage::Lsn copied, const storage::StoreOptions& options, LogSink& log) {
    LogSalvage salvage(node, copied, log);
    std::atomic<bool> failed{false};
    const auto store = make_durable_store(options, log);
    const Result<storage::Lsn> found = store->recover(salvage.visitor());
    if (found.has_error()) return found.error();
    Result<std::vector<Bytes>> commits = salvage.take_commits();
    if (commits.has_error()) return commits.error();
    LVT_TRY(store->start(salvage_events(failed, log)));
    std::uint64_t last = found->value();
    for (Bytes& commit : *commits) store->append(storage::Lsn{++last}, std::move(commit));
    store->append(storage::Lsn{last + 1}, empty_metadata_log());
    LVT_TRY(store->close());
    if (failed) return Error{ErrorKind::io, "recover_cluster: the journal cannot be written"};
    return storage::Lsn{last};
}

/// Returns the state of a new node that is the only founder of a new cluster.
cluster::NodeState sole_founder(const cluster::NodeState& old, Random& random) {
    cluster::NodeState state;
    state.id = cluster::NodeId{random.next() | 1};
    state.starts = old.starts;
    state.cluster_name = old.cluster_name;
    const auto own = std::ranges::find(old.book, old.id, &cluster::Peer::id);
    cluster::Peer self = own == old.book.end() ? cluster::Peer{} : *own;
    self.id = state.id;
    state.cluster = cluster::Charter{cluster::ClusterId{random.next() | 1}, {self}};
    state.book = {self};
    return state;
}

}  // namespace

Result<void> mark_cluster_recovery(const std::filesystem::path& data_dir) {
    storage::PosixFs files;
    return storage::store_file(files, data_dir / kRecoveryMark, "recover_cluster\n");
}

Result<void> finish_cluster_recovery(
    const std::filesystem::path& data_dir, const storage::StoreOptions& options, Random& random,
    LogSink& log) {
    if (data_dir.empty()) return {};
    storage::PosixFs files;
    const Result<bool> marked = files.exists(data_dir / kRecoveryMark);
    if (marked.has_error()) return marked.error();
    if (!*marked) return {};
    LVT_TRY(files.sync_directory(data_dir));
    cluster::StateFile state_file(files, data_dir / "cluster");
    const auto loaded = state_file.load();
    if (loaded.has_error()) return loaded.error();
    const cluster::NodeState old = loaded->value_or(cluster::NodeState{});
    if (old.cluster) {
        const auto copied = storage::StoreCopy::copied_up_to(files, data_dir);
        if (copied.has_error()) return copied.error();
        const auto last = salvage_logs(old.id, copied->value_or(storage::Lsn{}), options, log);
        if (last.has_error()) return last.error();
        // Like those of a backup, the commits so far now say nothing about a cluster.
        LVT_TRY(
            storage::store_file(files, data_dir / "copied", fmt::format("{}\n", last->value())));
        const cluster::NodeState state = sole_founder(old, random);
        LVT_TRY(state_file.store(state.encode()));
        log.log(
            LogLevel::warning,
            "cluster: recover_cluster has made this node the only member of the new cluster {}. "
            "Members of the old cluster {} must be reset before they can join",
            to_text(state.cluster->cluster),
            to_text(old.cluster->cluster));
    }
    LVT_TRY(files.remove(data_dir / kRecoveryMark));
    return files.sync_directory(data_dir);
}

}  // namespace lvt::broker
