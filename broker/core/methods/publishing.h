// Publishing: basic.publish. It checks permissions, routes the message, and passes it to Enqueuer,
// or to RemotePublishes if a queue is replicated or at another node. TableWrites, Wills and Moves
// use some of these steps.
#pragma once

#include "broker/core/context/flow_control.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/delivery/direct_replies.h"
#include "broker/core/delivery/dispatcher.h"
#include "broker/core/delivery/paging.h"
#include "broker/core/methods/tracer.h"

namespace lvt::broker {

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
        Tracer& tracer, TransactionBuffer& transaction_buffer)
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
          transaction_buffer_(transaction_buffer) {}

    void publish(ChannelState& channel, Publish& command);
    void publish_once(ChannelState& channel, Queue& queue, PublishOnce& command);
    /// Returns the message's exchange if the session may publish there. The default one is null.
    amqp::AmqpResult<Exchange*> find_exchange(const SessionState& session, const Message& message);
    /// Fails if the session's user may not publish the message now, with any of its keys.
    Done check_rights(ChannelState& channel, const Publish& command);

    // These are the steps of publish(), after FlowControl has admitted the command.

    /// Adds the configured stamps, and applies the headers and properties that the broker reads.
    /// Returns false if it has failed the channel, or has nacked the publish.
    bool prepare(ChannelState& channel, Publish& command);
    /// Checks the permissions, and returns the queues of the publish. Returns null if it has failed
    /// the channel. A route is valid until the next one is asked for.
    const Route* route(ChannelState& channel, const Publish& command);
    /// Passes the message to its queues or to the channel's transaction. Returns false if a queue
    /// has no leader. The caller must then pass its command to LeaderWait::wait_with_publish().
    bool enqueue(const Route& route, ChannelState& channel, Publish& command);

    /// Routes the message by its routing key, its exact key (dotted_topic.h) and `keys`. It checks
    /// no permission.
    const Route& route_by_all_keys(
        VirtualHost& vhost, const Message& message, std::vector<Bytes> keys);
    /// Counts the publish and enqueues it now. Returns false if a queue rejected the message.
    /// `transaction` collects the answers of other nodes for tx.commit, and is otherwise null.
    bool publish_to(
        const Route& route, ChannelState& channel, Publish& command,
        const RemoteWaitPtr* transaction = nullptr);
    /// Does the work of publish_to() for a route that is not empty, without counting a publish.
    bool enqueue_routed(
        const Route& route, ChannelState& channel, Publish& command,
        const RemoteWaitPtr* transaction);

private:
    /// Routes the message by its routing key alone.
    const Route* route(ChannelState& channel, const Message& message);
    /// Does the work of route() when the channel's cache has no entry.
    const Route* find_route(ChannelState& channel, const Message& message);
    /// Collects the keys of the CC and BCC headers, hides BCC, and sets the address for direct
    /// replies. Returns false if it has failed the channel, or has nacked a redrive.
    bool rewrite(ChannelState& channel, Publish& command);
    /// Routes the message by all its keys. Returns null if it has failed the channel.
    const Route* route_copies(ChannelState& channel, const Publish& command);
    /// Fails the channel, or leaves that to the commit. See Transaction::error.
    void fail_publish(ChannelState& channel, amqp::AmqpError error);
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
    /// This route is reused by every publish.
    Route copies_route_;
};

}  // namespace lvt::broker
