// ShardCatchUp: a replica that lags behind the start of the leader's log copies the queues. It
// requests their records, then the messages that it lacks, and writes both into its own commits.
// Messages never change, so an interrupted copy resumes where it stopped.
//
// Without a leader any member replies, because the lagging replica may have the longest log and so
// prevent any other member's election.
#pragma once

#include "broker/core/peer/remote_peers.h"
#include "broker/core/queue/page_codec.h"
#include "broker/core/replication/shards.h"

#include <deque>
#include <map>
#include <set>

namespace lvt::broker {

class ShardCatchUp {
public:
    ShardCatchUp(CoreContext& core, Shards& shards, QueueLogReader& reader)
        : core_(core), shards_(shards), reader_(reader) {}

    // These functions run at the lagging replica.

    /// Requests the shard's state, unless the node has been asked already or another has replied.
    void begin(cluster::NodeId shard, RemoteNode& source);
    /// Returns true if the state is a valid reply to a request of this node.
    bool awaits(const PeerShardState& item) const;
    /// Requires awaits(item).
    Result<void> handle(RemoteNode& source, PeerShardState& item);
    Result<void> handle(RemoteNode& source, const PeerMessages& item);
    /// Abandons the copy, because the shard's leader has changed.
    void end(cluster::NodeId shard) { copies_.erase(shard); }
    /// Abandons the copies from a node whose stream has ended.
    void lose(const RemoteNode& node) {
        std::erase_if(copies_, [&](const auto& one) { return one.second.asked.contains(node.id); });
    }

    // These functions run at the node that is copied from.

    void handle(RemoteNode& member, const PeerAsksShard& item);
    void handle(RemoteNode& member, const PeerAsksMessages& item);
    /// Returns false if another component requested the batch.
    bool on_read(const LoadedBatch& batch);
    /// Continues with the pending requests. It is called at the end of a turn.
    void resume();

private:
    struct Copy {
        /// The nodes that were asked. Once the state has arrived, only its sender remains.
        std::set<cluster::NodeId> asked;
        /// The log index of the first request. An older state is a reply to ShardLeftovers.
        std::uint64_t index = 0;
        /// This is empty until the state has arrived.
        std::optional<PeerShardState> state;
        /// The ranges of messages that are still missing.
        std::deque<PeerAsksMessages> wanted;
        /// This node gets the next request when the journal has caught up.
        RemoteNode* paused_source = nullptr;
        /// After a reply that has found no space, the request is repeated at this time.
        Milliseconds next_request{0};
    };
    /// The member and the stream that a reply goes to.
    struct Requester {
        RemoteNode* member = nullptr;
        std::uint64_t stream = 0;
        /// The reply waits for this commit, so that the records have all that preceded the request.
        Ticket ticket;

        bool is_connected() const { return member->up && member->stream == stream; }
    };
    struct Read {
        Requester requester;
        PeerAsksMessages asked;
        /// The read request has been sent to the store.
        bool begun = false;
    };

    Result<void> keep(ByteView payload);
    Result<void> request_next(cluster::NodeId shard, Copy& copy, RemoteNode& source);
    /// Returns true if the request is finished.
    bool try_reply(const Requester& requester, const PeerAsksShard& asked);
    bool try_reply(Read& read);
    bool is_damaged(const LoadedBatch& batch);
    void answer(const Read& read, const LoadedBatch& batch);

    CoreContext& core_;
    Shards& shards_;
    QueueLogReader& reader_;
    std::map<cluster::NodeId, Copy> copies_;
    std::deque<std::pair<Requester, PeerAsksShard>> states_;
    std::deque<Read> reads_;
};

}  // namespace lvt::broker
