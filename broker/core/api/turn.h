// What comes out of one turn of the core: values, carried out by whoever drives it; there are no callbacks.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/api/effect.h"
#include "cluster/raft/types.h"
#include "storage/durable_store.h"

#include <optional>
#include <variant>
#include <vector>

namespace lvt::broker {

/// Which lane; lanes are numbered from 0.
using LaneIndex = std::uint16_t;

struct AppendRequest {
    storage::Lsn lsn;
    storage::Draft record;
};
using ReadRequest = storage::ColdRead;
struct SnapshotRequest {
    storage::StateSnapshot snapshot;
};
struct WritePageRequest {
    storage::PageId id;
    storage::Draft bytes;
};
struct TakePageRequest {
    storage::PageId id;
};
struct DropPageRequest {
    storage::PageId id;
};
struct ReclaimRequest {
    storage::QueueUid queue;
    storage::Seq floor = 0;
};

struct FollowJournalRequest {};

/// A call to make on the DurableStore, in order.
using StoreRequest = std::variant<
    AppendRequest, ReadRequest, SnapshotRequest, ReclaimRequest, WritePageRequest, TakePageRequest,
    DropPageRequest, FollowJournalRequest>;

/// For the metadata group: it comes back to every node's Core::on_committed() once the cluster has agreed on it. Numbers have no gaps.
/// A number that comes again withdraws its proposal: the new command is sent in place of the old
/// one.
struct ProposalRequest {
    std::uint64_t number = 0;
    Bytes command;
};

/// For the stream to that node, in order (peer_item.h).
struct PeerBatch {
    cluster::NodeId peer;
    Bytes bytes;
};

/// Of a shard's group to the same group at another node (cluster/raft/message.h). It may get lost.
struct GroupMessage {
    cluster::NodeId to;
    storage::Spread bytes;
};

/// What the SQS endpoint of this node learns from or about another node. See Core::relay().
struct Relayed {
    enum class Kind : std::uint8_t {
        message,
        unreachable,  // There is no stream, or it has ended. Earlier messages may be lost.
    };
    cluster::NodeId peer;
    Kind kind = Kind::message;
    Bytes bytes;
};

/// Asks the Authenticator about a login. Its result goes to Core::on_login().
struct LoginCheck {
    LaneIndex lane = 0;
    SessionId session;
    LoginAttempt attempt;
};

struct AccessQuestion;

/// Asks a session's decider about a permission. Its answer goes to Core::on_access().
struct AccessCheck {
    /// The checks of running consumers have this number.
    static constexpr std::uint64_t kOfConsumers = 0;

    LaneIndex lane = 0;
    SessionId session;
    ChannelId channel;
    /// No two checks of commands have the same number.
    std::uint64_t number = 0;
    std::shared_ptr<AccessDecider> decider;
    std::shared_ptr<const AccessQuestion> question;
};

struct TurnOutput {
    /// One batch a lane, by LaneIndex.
    std::vector<EffectBatch> effects;
    std::vector<StoreRequest> store;
    std::vector<AdminAnswer> answers;
    std::vector<LoginCheck> logins;
    std::vector<AccessCheck> access_checks;
    std::vector<ProposalRequest> proposals;
    std::vector<PeerBatch> peers;
    std::vector<GroupMessage> group_messages;
    std::vector<Relayed> relayed;
    /// These nodes are expelled, and the core has ended its streams to them.
    std::vector<cluster::NodeId> expelled;
    /// Core::store_group(): all up to this ticket is durable.
    std::optional<std::uint64_t> group_stored;
    /// A GroupRecord with `checkpoint` shall be stored.
    bool checkpoint_wanted = false;
    /// Of memory that it took beyond what came from sockets, about.
    std::uint64_t grown_bytes = 0;

    void clear() {
        for (auto& batch : effects) batch.clear();
        store.clear();
        answers.clear();
        logins.clear();
        access_checks.clear();
        proposals.clear();
        peers.clear();
        group_messages.clear();
        relayed.clear();
        expelled.clear();
        group_stored.reset();
        checkpoint_wanted = false;
        grown_bytes = 0;
    }
};

}  // namespace lvt::broker
