// StateFile: a NodeState on disk, DIRECTORY/node. Replaced as a whole: after a crash it is the old or the new one.
// A member also keeps DIRECTORY/node.bak, which identifies it if the first file is damaged.
#pragma once

#include "cluster/node/node_state.h"
#include "storage/fs.h"

#include <functional>

namespace lvt::cluster {

class StateFile {
public:
    /// Blocks. `fs` outlives it.
    StateFile(storage::Fs& fs, storage::Path directory)
        : fs_(fs), directory_(std::move(directory)) {}

    /// Nothing where there is none yet. `corrupt` where it is damaged: the node may have voted, so it must not begin anew by itself.
    [[nodiscard]] Result<std::optional<NodeState>> load();
    /// Returns the second copy of a member's state, which may lack the last change. Returns nothing
    /// if that copy is missing or damaged.
    [[nodiscard]] std::optional<NodeState> load_backup();
    /// Durable when it answers. After an error nobody knows which one is on the disk: the node stops.
    /// On a full disk it calls `make_room` and retries until that returns false.
    [[nodiscard]] Result<void> store(
        ByteView encoded, const std::function<bool()>& make_room = nullptr);

private:
    Result<std::optional<NodeState>> load(const char* name);
    Result<void> replace(
        const char* name, ByteView encoded, bool is_member, const std::function<bool()>& make_room);

    storage::Fs& fs_;
    const storage::Path directory_;
};

}  // namespace lvt::cluster
