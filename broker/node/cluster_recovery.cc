#include "broker/node/cluster_recovery.h"

#include "broker/node/backup_staging.h"
#include "broker/node/store_salvage.h"
#include "cluster/node/state_file.h"
#include "protocol/base/parse_number.h"
#include "storage/durable_file.h"
#include "storage/owned_entries.h"
#include "storage/posix_fs.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace lvt::broker {
namespace {

constexpr const char* kRecoveryMark = "recover";
constexpr const char* kAwaitedCluster = "cluster/awaited";
/// The mark has the line of its RecoverFrom, and then the ID of the new cluster.
constexpr std::array<std::string_view, 3> kRecoveryLines{
    "recover_cluster\n", "recover_cluster --from\n", "recover_cluster elsewhere\n"};
constexpr std::uint64_t kRecoveryMarkBytesMax = 64;

bool is_mark_of(RecoverFrom source, std::string_view mark) {
    return mark.starts_with(kRecoveryLines.at(std::to_underlying(source)));
}

cluster::ClusterId cluster_of_mark(std::string_view mark) {
    const std::string_view id = mark.substr(mark.find('\n') + 1);
    return cluster::ClusterId{parse_number<std::uint64_t>(id, 16).value_or(0)};
}

Result<void> become_blank(const std::filesystem::path& data_dir, ByteView mark) {
    using enum storage::EntryRole;
    LVT_TRY(storage::OwnedEntries(data_dir).remove({data, identity, disposable}));
    storage::PosixFs files;
    LVT_TRY(files.make_directory((data_dir / kAwaitedCluster).parent_path()));
    LVT_TRY(storage::store_file(files, data_dir / kAwaitedCluster, mark));
    return files.sync_directory(data_dir);
}

/// Returns the state of a new node that is the only founder of a new cluster.
cluster::NodeState sole_founder(
    const cluster::NodeState& old, cluster::ClusterId id, Random& random) {
    if (id.value() == 0) id = cluster::ClusterId{random.next() | 1};
    cluster::NodeState state;
    state.id = cluster::NodeId{random.next() | 1};
    state.starts = old.starts;
    state.cluster_name = old.cluster_name;
    const auto own = std::ranges::find(old.book, old.id, &cluster::Peer::id);
    cluster::Peer self = own == old.book.end() ? cluster::Peer{} : *own;
    self.id = state.id;
    state.cluster = cluster::Charter{id, {self}};
    state.book = {self};
    return state;
}

Result<void> salvage_own_store(const storage::StoreOptions& options, LogSink& log) {
    const Result<Salvaged> salvaged = salvage_store(options, {}, log);
    return salvaged.has_error() ? Result<void>(salvaged.error()) : Result<void>();
}

}  // namespace

Result<void> mark_cluster_recovery(
    const std::filesystem::path& data_dir, RecoverFrom source, cluster::ClusterId cluster) {
    LVT_TRY(storage::OwnedEntries(data_dir).check_writable(kRecoveryMark));
    storage::PosixFs files;
    const Bytes text = Bytes(kRecoveryLines.at(std::to_underlying(source))) + to_text(cluster);
    return storage::store_file(files, data_dir / kRecoveryMark, text);
}

Result<cluster::ClusterId> awaited_cluster(const std::filesystem::path& data_dir) {
    // The node is in memory, and the working directory is not its own.
    if (data_dir.empty()) return cluster::ClusterId{};
    storage::PosixFs files;
    LVT_TRY_ASSIGN(
        const auto mark,
        storage::peek_file(files, data_dir / kAwaitedCluster, kRecoveryMarkBytesMax));
    return cluster_of_mark(mark.value_or(""));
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
    const bool from_backup = is_mark_of(RecoverFrom::backup, *mark);
    if (is_mark_of(RecoverFrom::other_node, *mark)) LVT_TRY(become_blank(data_dir, *mark));
    cluster::StateFile state_file(files, data_dir / "cluster");
    LVT_TRY_ASSIGN(const auto loaded, state_file.load());
    const cluster::NodeState old = loaded.value_or(cluster::NodeState{});
    if (from_backup || old.cluster) {
        LVT_TRY(from_backup ? adopt_staged_backup(data_dir) : salvage_own_store(options, log));
        const cluster::NodeState state = sole_founder(old, cluster_of_mark(*mark), random);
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
