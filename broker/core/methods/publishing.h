// Publishing: basic.publish. It checks permissions, routes the message, and passes it to Enqueuer,
// or to RemotePublishes if a queue is replicated or at another node.
#pragma once

#include "broker/core/context/flow_control.h"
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
    /// False where a queue refused it. `transaction`: its commit waits for other nodes' answers; null: the publish is of none.
    bool publish_to(
        const Route& route, ChannelState& channel, Publish& command,
        const RemoteWaitPtr* transaction = nullptr);
    /// Null where the channel was failed.
    const Route* route(ChannelState& channel, const Message& message);

private:
    /// As route(), where the channel's cache does not know it.
    const Route* find_route(ChannelState& channel, const Message& message);
    /// Notes the keys of CC and BCC headers, hides BCC, and gives replies their way back. False where the channel was failed.
    bool rewrite(ChannelState& channel, Publish& command);
    /// By all its keys; null where the channel was failed.
    const Route* route_copies(ChannelState& channel, const Publish& command);
    void move_in(ChannelState& channel, Publish& command);
    void count_copies(SessionState& session, std::size_t queues);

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
    /// Reused from publish to publish.
    Route copies_route_;
};

}  // namespace lvt::broker
