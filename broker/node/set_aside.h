// The data of a member that cannot vouch for it is moved to DIR/set-aside-ID, where ID is the
// member's. The node then starts blank and joins as a new member (see MemberReplacement).
#pragma once

#include "cluster/node/node_state.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/random.h"
#include "protocol/base/result.h"

#include <filesystem>
#include <string_view>
#include <vector>

namespace lvt::broker {

struct SetAside {
    std::filesystem::path directory;
    /// The identity of the old member. Its `cluster` is always set.
    cluster::NodeState state;
};

/// Empty files in a directory set-aside-ID.
enum class SetAsideMark : std::uint8_t {
    /// The cluster has everything that the directory can supply.
    disposable,
    /// Messages of queues that are not replicated may be lost, and no operator has accepted that.
    incomplete,
    /// Unreadable parts have been given up, which may have concerned only replicas.
    holes,
    /// The repair has ended, and the directory is left to the operator.
    kept,
};
[[nodiscard]] Result<void> put_mark(const std::filesystem::path& directory, SetAsideMark mark);
[[nodiscard]] bool has_mark(const std::filesystem::path& directory, SetAsideMark mark);
void remove_mark(const std::filesystem::path& directory, SetAsideMark mark);

/// Returns whether the directory belongs to a member whose cluster has a majority without it, or to
/// a blank node that is about to replace one.
[[nodiscard]] bool can_set_aside(const std::filesystem::path& data_dir);

/// Moves the member's data aside, and logs `reason`. Requires that no store has the directory open.
[[nodiscard]] Result<void> set_aside(
    const std::filesystem::path& data_dir, std::string_view reason, LogSink& log);

/// Takes the least destructive step against the damage that has prevented a start. Requires
/// can_set_aside(), and that no store has the directory open.
[[nodiscard]] Result<void> repair_at_start(
    const std::filesystem::path& data_dir, const Error& damage, LogSink& log);

/// Makes the next start set the data aside. The store may still be open. If the repair cannot save
/// all confirmed messages, `is_incomplete` keeps the data until an operator gives it up.
[[nodiscard]] Result<void> request_set_aside(
    const std::filesystem::path& data_dir, std::string_view reason, bool is_incomplete = false);

/// Sets the data aside if that was requested or interrupted. It also does so if the operator has
/// permitted the loss of data, because a replica with a hole would lose messages as a leader. A
/// damaged identity is restored from its second copy.
[[nodiscard]] Result<void> set_aside_if_due(const std::filesystem::path& data_dir, LogSink& log);

/// Returns true if the node has set its data aside, and has no store yet.
[[nodiscard]] bool awaits_new_store(const std::filesystem::path& data_dir);

/// Returns an ID for a blank node. After a repair it is a successor of the old one (lineage.h).
[[nodiscard]] cluster::NodeId choose_member_id(
    const std::filesystem::path& data_dir, Random& random);

/// Returns the disk space that a directory set-aside-ID takes.
[[nodiscard]] std::uint64_t set_aside_bytes(const std::filesystem::path& directory);
/// Deletes the messages in a directory set-aside-ID. Its identity and its marks remain.
[[nodiscard]] Result<void> discard_set_aside_messages(const std::filesystem::path& directory);
/// Deletes a directory set-aside-ID, except for files that the broker has not written.
[[nodiscard]] Result<void> delete_set_aside(const std::filesystem::path& directory);

/// Returns the data that has been set aside, the most recent last.
[[nodiscard]] Result<std::vector<SetAside>> list_set_aside(const std::filesystem::path& data_dir);

}  // namespace lvt::broker
