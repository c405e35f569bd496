// The data of a member that cannot vouch for it is moved to DIR/set-aside-ID, where ID is the
// member's. The node then starts blank and joins as a new member (see MemberReplacement).
#pragma once

#include "cluster/node/node_state.h"
#include "protocol/base/log_sink.h"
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

/// Whether the directory belongs to a member whose cluster has a majority without it.
[[nodiscard]] bool can_set_aside(const std::filesystem::path& data_dir);

/// Moves the member's data aside, and logs `reason`. Requires that no store has the directory open.
[[nodiscard]] Result<void> set_aside(
    const std::filesystem::path& data_dir, std::string_view reason, LogSink& log);

/// Completes a move that a crash has interrupted. It also sets the data aside if the operator has
/// permitted a hole in the journal, because a replica with a hole would lose messages as a leader.
[[nodiscard]] Result<void> set_aside_if_due(const std::filesystem::path& data_dir, LogSink& log);

/// Returns the data that has been set aside, the most recent last.
[[nodiscard]] Result<std::vector<SetAside>> list_set_aside(const std::filesystem::path& data_dir);

}  // namespace lvt::broker
