// WillSuccessors recognises a client that is back under another ID before its old will is
// published. That will would replace the client's new status for good.
#pragma once

#include "broker/mqtt/node/own_wills.h"

namespace lvt::broker::mqtt {

/// It reads each session table at most once, so it must not outlast a turn of the core.
class WillSuccessors {
public:
    explicit WillSuccessors(const OwnWills& own) : own_(own) {}

    /// Returns true if a client has connected with the same retained will since the end of this
    /// will's connection, and is still there. `due_ms` is a time of the message clock.
    bool has_successor(
        const Queue& table, const StoredWill& will, std::uint64_t epoch, std::uint64_t due_ms);

private:
    /// This has the epoch of the newest connection for each digest of a topic and a payload.
    using Epochs = std::map<Bytes, std::uint64_t>;

    const Epochs& epochs_of(const Queue& table);

    const OwnWills& own_;
    std::map<const Queue*, Epochs> tables_;
};

}  // namespace lvt::broker::mqtt
