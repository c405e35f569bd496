// RemotePublishes: publishes to queues of other nodes: routed here, counted here, and held by the queue's home, whose answer is what confirms, tx.commit-ok
// and close-ok wait for.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class DeadLetters;
class FlowControl;
class Peers;
class Publishing;
class Dispatcher;
class RemoteMover;
struct ReplicationEvents;
class Sessions;
class Transactions;

class RemotePublishes {
public:
    RemotePublishes(
        CoreContext& core, Sessions& sessions, Peers& peers, RemoteMover& mover,
        DeadLetters& dead_letters, Dispatcher& dispatcher, FlowControl& held,
        Publishing& publishing, Transactions& transactions, ReplicationEvents& replication,
        WaiterListener& listener)
        : core_(core),
          sessions_(sessions),
          peers_(peers),
          mover_(mover),
          dead_letters_(dead_letters),
          dispatcher_(dispatcher),
          held_(held),
          publishing_(publishing),
          transactions_(transactions),
          replication_(replication),
          listener_(listener) {}

    /// One of the answers has come.
    void answered(const RemoteWaitPtr& wait, bool refused);
    /// The rest of publishing_.publish_to(), where some of the queues are replicated or have another home. Each home gets the message once.
    bool publish(
        const Route& route, ChannelState& channel, Publish& command,
        const RemoteWaitPtr* transaction);
    /// The queues are in peer.item.
    void send_publish(RemoteNode& peer, const MessagePtr& message, bool awaited);
    void send_to_shard(
        RemoteNode& peer, ShardPublish publish, const std::optional<ChannelKey>& unconfirmed);
    /// The channel's end waits for the node's answer, unless it does for a receipt. Its connection is not read while too much is on its way.
    /// `is_unconfirmed` says that only close-ok will tell the client that the message is stored.
    void note_published(
        ChannelState& channel, RemoteNode& peer, bool with_receipt = false,
        bool is_unconfirmed = false);
    bool peers_behind() const;
    /// All that the channel published is to be answered first.
    static void await_publishes(const RemoteChannel& remote, const RemoteWaitPtr& wait);
    Result<void> take(RemoteNode& peer, PeerPublished& item);
    void finish_publish(AwaitedPublish& done, bool lost);
    /// Another node is to answer this publish. Answers what waits for that.
    static std::optional<AwaitedPublish> withdraw(RemoteNode& peer, const KeptPublish& kept);
    Result<void> take(RemoteNode& peer, PeerRefused& item);
    /// What has no answer is refused, for all that is known here.
    void lose_publishes(RemoteNode& peer);

private:
    struct Parts;

    /// Adds a queue that another node leads, or that is unavailable.
    void add_elsewhere(Parts& parts, const QueueEntry& queue);
    /// `wait` may be null. `seqno` is the publish's number if its only part confirms it, or 0.
    void send_parts(
        Parts& parts, ChannelState& channel, const RemoteWaitPtr& wait, std::uint64_t seqno);
    /// What awaits the answer to this publish, or to a later one.
    static std::deque<AwaitedPublish>::iterator awaited_at(RemoteNode& peer, std::uint64_t number);
    /// Takes the publish out of its run. The others go on waiting.
    static std::optional<AwaitedPublish::Run> take_out(RemoteNode& peer, std::uint64_t number);
    void return_unreached(ChannelState& channel, const Publish& command, const MessagePtr& message);
    RemoteWaitPtr confirm_when_all(const ChannelState& channel, std::uint64_t seqno, bool stored);
    void confirm_across(const ChannelState& channel, std::uint64_t seqno, RemoteNode& peer) const;
    static void count_sent(RemoteNode& peer, const Message& message);
    static void await_number(RemoteNode& peer, const RemoteWaitPtr& wait);
    void tell_confirm(const ChannelKey& key, Waiter::ConfirmRun run, bool nack);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    RemoteMover& mover_;
    DeadLetters& dead_letters_;
    Dispatcher& dispatcher_;
    FlowControl& held_;
    Publishing& publishing_;
    Transactions& transactions_;
    ReplicationEvents& replication_;
    WaiterListener& listener_;
};

}  // namespace lvt::broker
