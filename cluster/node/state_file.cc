#include "cluster/node/state_file.h"

#include "storage/durable_file.h"

#include <fmt/format.h>

namespace lvt::cluster {
namespace {

constexpr std::uint64_t kBytesMax = 1u << 20;
constexpr const char* kName = "node";
constexpr const char* kBackupName = "node.bak";

}  // namespace

Result<std::optional<NodeState>> StateFile::load() {
    Result<std::optional<NodeState>> state = load(kName);
    if (state.has_error() || (*state && (*state)->cluster) || !load_backup()) return state;
    return Error{
        ErrorKind::corrupt,
        fmt::format("{} is missing or has been rolled back", (directory_ / kName).string())};
}

std::optional<NodeState> StateFile::load_backup() {
    Result<std::optional<NodeState>> state = load(kBackupName);
    return state.has_value() ? std::move(*state) : std::nullopt;
}

Result<std::optional<NodeState>> StateFile::load(const char* name) {
    const storage::Path path = directory_ / name;
    LVT_TRY_ASSIGN(const std::optional<Bytes> bytes, storage::load_file(fs_, path, kBytesMax));
    if (!bytes) return std::optional<NodeState>{};
    LVT_TRY(fs_.sync_directory(directory_.parent_path()));
    Result<NodeState> state = NodeState::decode(*bytes);
    if (state.has_error())
        return Error{
            state.error().kind, fmt::format("{}: {}", path.string(), state.error().message)};
    return std::optional<NodeState>{std::move(*state)};
}

Result<void> StateFile::store(ByteView encoded, const std::function<bool()>& make_room) {
    const Result<NodeState> state = NodeState::decode(encoded);
    const bool is_member = state.has_value() && state->cluster;
    LVT_TRY(fs_.make_directory(directory_));
    if (!is_member && fs_.remove(directory_ / kBackupName).has_value())
        LVT_TRY(fs_.sync_directory(directory_));
    LVT_TRY(replace(kName, encoded, is_member, make_room));
    if (is_member) {
        const Result<void> copied = replace(kBackupName, encoded, is_member, make_room);
        if (copied.has_error() && copied.error().kind != ErrorKind::no_space) return copied.error();
    }
    // The directory itself may be new.
    return fs_.sync_directory(directory_.parent_path());
}

Result<void> StateFile::replace(
    const char* name, ByteView encoded, bool is_member, const std::function<bool()>& make_room) {
    Result<void> stored;
    const auto is_full = [&] {
        return stored.has_error() && stored.error().kind == ErrorKind::no_space;
    };
    do {
        stored = storage::store_file(fs_, directory_ / name, encoded);
    } while (is_full() && make_room && make_room());
    if (!is_full() || !is_member) return stored;
    // Overwriting needs no new block. If a crash tears this file, the other one is intact.
    const auto file = fs_.open(directory_ / name, storage::OpenMode::existing);
    if (file.has_error()) return stored;
    LVT_TRY((*file)->write(0, encoded));
    LVT_TRY((*file)->truncate(encoded.size()));
    return (*file)->sync();
}

}  // namespace lvt::cluster
