#include "broker/node/cluster_recovery.h"

#include "broker/node/backup_staging.h"
#include "broker/node/store_salvage.h"
#include "cluster/node/state_file.h"
#include "storage/durable_file.h"
#include "storage/owned_entries.h"
#include "storage/posix_fs.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

constexpr const char* kRecoveryMark = "recover";
constexpr std::string_view kFromBackup = "recover_cluster --from\n";
constexpr std::uint64_t kRecoveryMarkBytesMax = 64;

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

Result<void> salvage_own_store(const storage::StoreOptions& options, LogSink& log) {
    const Result<Salvaged> salvaged = salvage_store(options, {}, log);
    return salvaged.has_error() ? Result<void>(salvaged.error()) : Result<void>();
}

}  // namespace

Result<void> mark_cluster_recovery(const std::filesystem::path& data_dir, RecoverFrom source) {
    LVT_TRY(storage::OwnedEntries(data_dir).check_writable(kRecoveryMark));
    storage::PosixFs files;
    const ByteView text = source == RecoverFrom::backup ? kFromBackup : "recover_cluster\n";
    return storage::store_file(files, data_dir / kRecoveryMark, text);
}

Result<void> dissolve_cluster(
    const std::filesystem::path& data_dir, const storage::StoreOptions& options, LogSink& log) {
    LVT_TRY(mark_cluster_recovery(data_dir, RecoverFrom::own_data));
    LVT_TRY(salvage_own_store(options, log));
    // The rename removes both copies of the node's state at once.
    const char* const former = "cluster.former";
    const storage::OwnedEntries entries(data_dir);
    storage::PosixFs files;
    (void)entries.remove(former);
    LVT_TRY(files.rename(data_dir / "cluster", data_dir / former));
    LVT_TRY(files.sync_directory(data_dir));
    (void)entries.remove(former);
    LVT_TRY(files.remove(data_dir / kRecoveryMark));
    return files.sync_directory(data_dir);
}

Result<void> finish_cluster_recovery(
    const std::filesystem::path& data_dir, const storage::StoreOptions& options, Random& random,
    LogSink& log) {
    if (!storage::OwnedEntries(data_dir).has(kRecoveryMark)) return {};
    storage::PosixFs files;
    LVT_TRY_ASSIGN(
        const auto mark,
        storage::load_file(files, data_dir / kRecoveryMark, kRecoveryMarkBytesMax));
    if (!mark) return {};
    const bool from_backup = *mark == kFromBackup;
    cluster::StateFile state_file(files, data_dir / "cluster");
    LVT_TRY_ASSIGN(const auto loaded, state_file.load());
    const cluster::NodeState old = loaded.value_or(cluster::NodeState{});
    if (from_backup || old.cluster) {
        LVT_TRY(from_backup ? adopt_staged_backup(data_dir) : salvage_own_store(options, log));
        const cluster::NodeState state = sole_founder(old, random);
        LVT_TRY(state_file.store(state.encode()));
        log.log(
            LogLevel::warning,
            "cluster: recover_cluster has made this node the only member of the new cluster {}. {}",
            to_text(state.cluster->cluster),
            from_backup ? std::string("It has the data of the backup")
                        : fmt::format(
                              "Members of the old cluster {} must be reset before they can join",
                              to_text(old.cluster->cluster)));
    }
    LVT_TRY(files.remove(data_dir / kRecoveryMark));
    return files.sync_directory(data_dir);
}

}  // namespace lvt::broker
