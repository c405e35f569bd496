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

    // A member that is behind.

    /// Asks the node, unless it has been asked or another one has answered.
    void begin(cluster::NodeId shard, RemoteNode& server);
    /// The state can answer a question of this node.
    bool awaits(const PeerShardState& item) const;
    /// Where it awaits().
    Result<void> take(RemoteNode& server, PeerShardState& item);
    Result<void> take(RemoteNode& server, const PeerMessages& item);
    /// Another node serves the shard, or none does.
    void end(cluster::NodeId shard) { copies_.erase(shard); }
    /// The stream to the node has ended.
    void lose(const RemoteNode& node) {
        std::erase_if(copies_, [&](const auto& one) { return one.second.asked.contains(node.id); });
    }

    // The node that is asked.

    void take(RemoteNode& member, const PeerAsksShard& item);
    void take(RemoteNode& member, const PeerAsksMessages& item);
    /// False: the store was asked by somebody else.
    bool on_read(const LoadedBatch& batch);
    /// At the end of a turn.
    void go_on();

private:
    struct Copy {
        /// Once the state has come: its sender alone.
        std::set<cluster::NodeId> asked;
        /// Of the log, as first asked for. An older state answers another question (ShardLeftovers).
        std::uint64_t index = 0;
        /// Nothing: the state has not come.
        std::optional<PeerShardState> state;
        /// What is missing.
        std::deque<PeerAsksMessages> wanted;
    };
    /// Where an answer goes: a member, and its stream.
    struct Asker {
        RemoteNode* member = nullptr;
        std::uint64_t stream = 0;
        /// What was written before it asked is to be in the records.
        Ticket ticket;

        bool is_there() const { return member->up && member->stream == stream; }
    };
    struct Read {
        Asker asker;
        PeerAsksMessages asked;
        /// The store has been asked.
        bool begun = false;
    };

    Result<void> keep(ByteView payload);
    Result<void> ask_next(cluster::NodeId shard, Copy& copy, RemoteNode& server);
    /// True: there is nothing more to do for it.
    bool go_on(const Asker& asker, const PeerAsksShard& asked);
    bool go_on(Read& read);
    bool is_damaged(const LoadedBatch& batch);
    void answer(const Read& read, const LoadedBatch& batch);

    CoreContext& core_;
    Shards& shards_;
    QueueLogReader& reader_;
    std::map<cluster::NodeId, Copy> copies_;
    std::deque<std::pair<Asker, PeerAsksShard>> states_;
    std::deque<Read> reads_;
};

}  // namespace lvt::broker
