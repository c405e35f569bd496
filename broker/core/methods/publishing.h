// Publishing: basic.publish. It checks permissions, routes the message, and passes it to Enqueuer,
// or to RemotePublishes if a queue is replicated or at another node.
#pragma once

#include "broker/core/context/flow_control.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/delivery/direct_replies.h"
#include "broker/core/delivery/dispatcher.h"
#include "broker/core/delivery/paging.h"
#include "broker/core/methods/tracer.h"

namespace lvt::broker {

class ClusterChanges;
class DeadLetters;
class Enqueuer;
class LeaderWait;
class RemotePublishes;
class Sessions;
class TransactionBuffer;

class Publishing {
public:
    Publishing(
        CoreContext& core, Sessions& sessions, FlowControl& flow_control, Paging& paging,
        Enqueuer& enqueuer, DeadLetters& dead_letters, Dispatcher& dispatcher,
        DirectReplies& replies, RemotePublishes& remote_publishes, LeaderWait& leader_wait,
        Tracer& tracer, TransactionBuffer& transaction_buffer, ClusterChanges& changes)
        : core_(core),
          sessions_(sessions),
          flow_control_(flow_control),
          paging_(paging),
          enqueuer_(enqueuer),
          dead_letters_(dead_letters),
          dispatcher_(dispatcher),
          replies_(replies),
          remote_publishes_(remote_publishes),
          leader_wait_(leader_wait),
          tracer_(tracer),
          transaction_buffer_(transaction_buffer),
          changes_(changes) {}

    void publish(ChannelState& channel, Publish& command);
    void publish_once(ChannelState& channel, Queue& queue, PublishOnce& command);
    /// Returns false if a queue rejected the message. `transaction` collects the answers of other
    /// nodes for tx.commit, and is null outside a transaction.
    bool publish_to(
        const Route& route, ChannelState& channel, Publish& command,
        const RemoteWaitPtr* transaction = nullptr);
    /// Returns the message's exchange if the session may publish there. The default one is null.
    amqp::AmqpResult<Exchange*> find_exchange(const SessionState& session, const Message& message);
    /// Fails if the session's user may not publish the message now, with any of its keys.
    Done check_rights(ChannelState& channel, const Publish& command);

private:
    /// Returns null if it has failed the channel.
    const Route* route(ChannelState& channel, const Message& message);
    /// Does the work of publish_to() for a route that is not empty, without counting a publish.
    bool enqueue_routed(
        const Route& route, ChannelState& channel, Publish& command,
        const RemoteWaitPtr* transaction);
    void write_table(ChannelState& channel, Publish& command);
    /// Returns false if the command runs again when the cluster has created the table.
    bool create_table(ChannelState& channel, Publish& command);
    /// Does the work of route() when the channel's cache has no entry.
    const Route* find_route(ChannelState& channel, const Message& message);
    /// Collects the keys of the CC and BCC headers, hides BCC, and sets the address for direct
    /// replies. Returns false if it has failed the channel, or has nacked a redrive.
    bool rewrite(ChannelState& channel, Publish& command);
    /// Routes the message by all its keys. Returns null if it has failed the channel.
    const Route* route_copies(ChannelState& channel, const Publish& command);
    const Route* route_will(ChannelState& channel, const Message& message);
    /// Fails the channel, or leaves that to the commit. See Transaction::error.
    void fail_publish(ChannelState& channel, amqp::AmqpError error);
    void import_message(ChannelState& channel, Publish& command);
    void count_copies(std::size_t queues);

    CoreContext& core_;
    Sessions& sessions_;
    FlowControl& flow_control_;
    Paging& paging_;
    Enqueuer& enqueuer_;
    DeadLetters& dead_letters_;
    Dispatcher& dispatcher_;
    DirectReplies& replies_;
    RemotePublishes& remote_publishes_;
    LeaderWait& leader_wait_;
    Tracer& tracer_;
    TransactionBuffer& transaction_buffer_;
    ClusterChanges& changes_;
    /// This route is reused by every publish.
    Route copies_route_;
};

}  // namespace lvt::broker
