#include "broker/node/set_aside.h"

#include "cluster/node/lineage.h"
#include "cluster/node/state_file.h"
#include "storage/durable_file.h"
#include "storage/owned_entries.h"
#include "storage/posix_fs.h"
#include "storage/store_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

namespace lvt::broker {
namespace {

constexpr std::string_view kSetAsidePrefix = "set-aside-";
constexpr const char* kIdentityDirectory = "cluster";
constexpr std::size_t kFewestMembersToRejoin = 3;
constexpr const char* kReasonFile = "reason";
constexpr std::uint64_t kReasonBytesMax = 4096;

const char* file_name_of(SetAsideMark mark) {
    if (mark == SetAsideMark::kept) return "kept";
    if (mark == SetAsideMark::holes) return "holes";
    return mark == SetAsideMark::disposable ? "disposable" : "incomplete";
}

std::filesystem::path set_aside_directory(
    const std::filesystem::path& data_dir, cluster::NodeId id) {
    return data_dir / fmt::format("{}{}", kSetAsidePrefix, cluster::to_text(id));
}

/// Returns nothing if the directory does not belong to a member of a cluster.
Result<std::optional<cluster::NodeState>> load_member(const std::filesystem::path& directory) {
    // The node is in memory, and the working directory is not its own.
    if (directory.empty()) return std::optional<cluster::NodeState>();
    storage::PosixFs files;
    cluster::StateFile file(files, directory / kIdentityDirectory);
    auto state = file.load();
    if (state.has_error() && state.error().kind == ErrorKind::corrupt) {
        if (std::optional<cluster::NodeState> backup = file.load_backup()) return backup;
    }
    if (state.has_value() && *state && !(*state)->cluster) state->reset();
    return state;
}

Result<void> move_if_present(
    storage::Fs& files, const std::filesystem::path& from, const std::filesystem::path& to) {
    LVT_TRY_ASSIGN(const bool present, files.exists(from));
    if (!present) return {};
    LVT_TRY(files.rename(from, to));
    LVT_TRY(files.sync_directory(to.parent_path()));
    return files.sync_directory(from.parent_path());
}

bool permits_hole(const std::filesystem::path& data_dir) {
    std::error_code ignored;
    if (std::filesystem::exists(data_dir / storage::kTableLossPermission, ignored)) return true;
    const auto names = storage::PosixFs().list(data_dir / "journal");
    return names.has_value() && std::ranges::any_of(*names, [](const std::string& name) {
               return name.starts_with("without-");
           });
}

/// Returns true if the node has set its data aside, and has not become a member again.
bool is_rejoining(const std::filesystem::path& data_dir) {
    const auto earlier = list_set_aside(data_dir);
    if (earlier.has_error() || earlier->empty()) return false;
    storage::PosixFs files;
    const auto state = cluster::StateFile(files, data_dir / kIdentityDirectory).load();
    return state.has_value() && *state && !(*state)->cluster &&
           cluster::is_same_node((*state)->id, earlier->back().state.id);
}

/// The store of a node that has not rejoined yet holds nothing, so it is simply made again.
Result<void> restart_rejoining(
    const std::filesystem::path& data_dir, std::string_view reason, LogSink& log) {
    log.log(LogLevel::error, "cluster: {}. This node starts its repair again", reason);
    LVT_TRY(discard_set_aside_messages(data_dir));
    return storage::PosixFs().sync_directory(data_dir);
}

}  // namespace

Result<void> put_mark(const std::filesystem::path& directory, SetAsideMark mark) {
    storage::PosixFs files;
    return storage::store_file(files, directory / file_name_of(mark), "");
}

bool has_mark(const std::filesystem::path& directory, SetAsideMark mark) {
    std::error_code ignored;
    return std::filesystem::exists(directory / file_name_of(mark), ignored);
}

void remove_mark(const std::filesystem::path& directory, SetAsideMark mark) {
    (void)storage::PosixFs().remove(directory / file_name_of(mark));
}

bool can_set_aside(const std::filesystem::path& data_dir) {
    if (is_rejoining(data_dir)) return true;
    const auto state = load_member(data_dir);
    return state.has_value() && *state && !(*state)->removed &&
           (*state)->book.size() >= kFewestMembersToRejoin;
}

Result<void> set_aside(
    const std::filesystem::path& data_dir, std::string_view reason, LogSink& log) {
    storage::PosixFs files;
    const auto lock = files.lock(data_dir / "lock");
    if (lock.has_error()) return lock.error();
    LVT_TRY_ASSIGN(const auto state, load_member(data_dir));
    if (is_rejoining(data_dir)) return restart_rejoining(data_dir, reason, log);
    if (!state) return {};
    const std::filesystem::path target = set_aside_directory(data_dir, state->id);
    log.log(
        LogLevel::error,
        "cluster: {}. This node moves its data to {} and joins as a new member, which copies the "
        "replicated queues from the others",
        reason,
        target.string());
    // These files are deleted first, which frees space on a full disk.
    const storage::OwnedEntries entries(data_dir);
    (void)entries.remove({storage::EntryRole::disposable});
    LVT_TRY(files.make_directory(target));
    LVT_TRY(files.sync_directory(data_dir));
    (void)entries.remove(storage::kTableLossPermission);
    LVT_TRY_ASSIGN(const auto data, entries.list({storage::EntryRole::data}));
    for (const std::string& name : data)
        LVT_TRY(move_if_present(files, data_dir / name, target / name));
    // With this mark a single broker opens the directory like a backup (storage/store/store_copy.h).
    const std::string all_commits = fmt::format("{}\n", std::numeric_limits<std::uint64_t>::max());
    LVT_TRY(storage::store_file(files, target / "copied", all_commits));
    // The identity moves last: until then, set_aside_if_due() recognises an interrupted move.
    return move_if_present(files, data_dir / kIdentityDirectory, target / kIdentityDirectory);
}

Result<void> repair_at_start(
    const std::filesystem::path& data_dir, const Error& damage, LogSink& log) {
    // What follows the semicolon is advice for a single broker.
    const std::string reason = damage.message.substr(0, damage.message.find("; "));
    const std::filesystem::path format = data_dir / "FORMAT";
    if (!reason.starts_with(format.string())) return set_aside(data_dir, reason, log);
    // The file holds no data, and a member's feature level keeps an earlier version out anyway.
    log.log(LogLevel::warning, "cluster: {}; it is written again", reason);
    return storage::PosixFs().remove(format);
}

Result<void> request_set_aside(
    const std::filesystem::path& data_dir, std::string_view reason, bool is_incomplete) {
    LVT_TRY_ASSIGN(const auto state, load_member(data_dir));
    if (!state) return Error{ErrorKind::corrupt, std::string(reason)};
    storage::PosixFs files;
    const std::filesystem::path target = set_aside_directory(data_dir, state->id);
    LVT_TRY(files.make_directory(target));
    (void)storage::store_file(files, target / kReasonFile, reason);
    if (is_incomplete) LVT_TRY(put_mark(target, SetAsideMark::incomplete));
    return files.sync_directory(data_dir);
}

Result<void> set_aside_if_due(const std::filesystem::path& data_dir, LogSink& log) {
    LVT_TRY_ASSIGN(const auto state, load_member(data_dir));
    if (!state) return {};
    storage::PosixFs files;
    const std::filesystem::path target = set_aside_directory(data_dir, state->id);
    LVT_TRY_ASSIGN(const auto begun, files.exists(target));
    if (begun) {
        const auto reason = storage::load_file(files, target / kReasonFile, kReasonBytesMax);
        const std::optional<Bytes> text = reason.has_value() ? *reason : std::nullopt;
        return set_aside(data_dir, text.value_or("an earlier start has found damaged data"), log);
    }
    cluster::StateFile identity(files, data_dir / kIdentityDirectory);
    if (const auto loaded = identity.load(); loaded.has_error()) {
        if (loaded.error().kind != ErrorKind::corrupt) return loaded.error();
        // A member's votes are in its journal, so the second copy lacks nothing that Raft needs.
        log.log(LogLevel::warning, "cluster: {}; its backup is used", loaded.error().message);
        LVT_TRY(identity.store(state->encode()));
    }
    if (!permits_hole(data_dir) || !can_set_aside(data_dir)) return {};
    return set_aside(data_dir, "a member must not start with a hole in its data", log);
}

bool awaits_new_store(const std::filesystem::path& data_dir) {
    const auto earlier = list_set_aside(data_dir);
    return earlier.has_value() && !earlier->empty() &&
           !storage::OwnedEntries(data_dir).has("journal");
}

cluster::NodeId choose_member_id(const std::filesystem::path& data_dir, Random& random) {
    const auto earlier = list_set_aside(data_dir);
    if (earlier.has_value() && !earlier->empty())
        return cluster::successor_id(earlier->back().state.id, random);
    cluster::NodeId id;
    while (id.value() == 0) id = cluster::NodeId{random.next()};
    return id;
}

std::uint64_t set_aside_bytes(const std::filesystem::path& directory) {
    std::uint64_t bytes = 0;
    std::error_code error;
    for (std::filesystem::recursive_directory_iterator at(directory, error), end;
         !error && at != end;
         at.increment(error)) {
        std::error_code no_file;
        const std::uintmax_t size = at->file_size(no_file);
        if (!no_file) bytes += size;
    }
    return bytes;
}

Result<void> discard_set_aside_messages(const std::filesystem::path& directory) {
    return storage::OwnedEntries(directory).remove({storage::EntryRole::data});
}

Result<void> delete_set_aside(const std::filesystem::path& directory) {
    // The messages go before the identity, so that a restart finds what an interruption has left.
    LVT_TRY(discard_set_aside_messages(directory));
    return storage::OwnedEntries(directory.parent_path()).remove(directory.filename().string());
}

Result<std::vector<SetAside>> list_set_aside(const std::filesystem::path& data_dir) {
    std::vector<SetAside> out;
    LVT_TRY_ASSIGN(
        const auto names, storage::OwnedEntries(data_dir).list({storage::EntryRole::set_aside}));
    for (const std::string& name : names) {
        LVT_TRY_ASSIGN(auto state, load_member(data_dir / name));
        if (state) out.push_back({data_dir / name, std::move(*state)});
    }
    std::ranges::sort(out, {}, [](const SetAside& one) {
        std::error_code ignored;
        return std::filesystem::last_write_time(one.directory / kIdentityDirectory, ignored);
    });
    return out;
}

}  // namespace lvt::broker
