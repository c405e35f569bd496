// A broker with a cookie is a cluster of one node. As long as it is the only member, it can become
// a standalone broker again, and it does not expose its peer port more than its other ports.
#pragma once

#include "broker/config/config.h"
#include "cluster/node/node_state.h"
#include "protocol/base/log_sink.h"
#include "protocol/base/result.h"
#include "storage/store_options.h"

#include <filesystem>

namespace lvt::broker {

/// Returns true if the node has founded its cluster alone, and knows no other member.
[[nodiscard]] bool is_only_member(const cluster::NodeState& state);

/// Turns the data of a cluster's only member into that of a standalone broker, with all definitions
/// and messages. It leaves any other data unchanged. Requires that the store is not open.
[[nodiscard]] Result<void> become_standalone(
    const std::filesystem::path& data_dir, const storage::StoreOptions& options, LogSink& log);

/// Moves a peer port that only the cookie implies to loopback, if all other listeners are there and
/// the node has no peers.
void confine_peer_port(Config& config, LogSink& log);

}  // namespace lvt::broker
