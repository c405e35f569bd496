// SilentNodes keeps the clean MQTT subscribers of a node that hangs from stalling the publishers of
// other nodes. Such a subscriber is owed nothing once its connection ends.
//
// If the node answers nothing for two seconds, and the majority is still reachable, the publishes
// that wait only for these subscribers are confirmed. They still arrive if the node returns. If its
// stream ends instead, the subscribers' queues are deleted, so none stays connected across a gap.
// A queue that rejects publishes when it is full is exempt, because only its node knows the answer.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/context/core_context.h"
#include "broker/core/peer/remote_peers.h"

#include <deque>
#include <map>
#include <vector>

namespace lvt::broker {

class PublishConfirms;

class SilentNodes {
public:
    SilentNodes(CoreContext& core, PublishConfirms& confirms) : core_(core), confirms_(confirms) {}

    /// Looks at RemoteNode::outgoing before it is sent. Requires that its queues are transient.
    void on_publish(RemoteNode& peer);
    /// Returns true if the caller must make an empty proposal, which tests for a majority.
    [[nodiscard]] bool on_timer();
    std::optional<Milliseconds> next_deadline() const { return next_check_; }
    /// Returns the deletions that the caller must propose. It must precede lose_publishes().
    [[nodiscard]] std::vector<MetadataCommand> on_stream_ended(const RemoteNode& peer);

private:
    struct Watch {
        RemoteNode* peer = nullptr;
        /// These runs of publish numbers go only to clean subscribers.
        std::deque<std::pair<std::uint64_t, std::uint64_t>> runs;
        /// RemoteNode::answered has had this value since that monotonic time.
        std::uint64_t answered = 0;
        Milliseconds since{0};
        /// The metadata log had this index when the test for a majority began.
        std::optional<std::uint64_t> tested_index;
        /// This is the last publish that was confirmed without an answer.
        std::uint64_t confirmed = 0;
    };

    void note_answers(Watch& watch) const;
    bool is_silent(const Watch& watch) const;

    CoreContext& core_;
    PublishConfirms& confirms_;
    std::map<cluster::NodeId, Watch> watches_;
    std::optional<Milliseconds> next_check_;
};

}  // namespace lvt::broker
