// Publishing: what becomes of a publish. Where it goes, what it asks for in its properties, and its confirm.
#pragma once

#include "broker/core/context/flow_control.h"
#include "broker/core/delivery/direct_replies.h"
#include "broker/core/delivery/dispatcher.h"
#include "broker/core/delivery/paging.h"
#include "broker/core/methods/tracer.h"

namespace lvt::broker {

class RemotePublishes;
struct ReplicationEvents;
class Sessions;
class Transactions;

class Publishing {
public:
    Publishing(
        CoreContext& core, Paging& paging, Dispatcher& dispatcher, DeadLetters& dead_letters,
        FlowControl& held, DirectReplies& replies, Tracer& tracer, Sessions& sessions,
        RemotePublishes& remote_publishes, Transactions& transactions,
        ReplicationEvents& replication)
        : core_(core),
          paging_(paging),
          dispatcher_(dispatcher),
          dead_letters_(dead_letters),
          held_(held),
          replies_(replies),
          tracer_(tracer),
          sessions_(sessions),
          remote_publishes_(remote_publishes),
          transactions_(transactions),
          replication_(replication) {}

    void publish(ChannelState& channel, Publish& command);
    /// False where a queue refused it. `transaction`: its commit waits for other nodes' answers; null: the publish is of none.
    bool publish_to(
        const Route& route, ChannelState& channel, Publish& command,
        const RemoteWaitPtr* transaction = nullptr);
    /// Null where the channel was failed.
    const Route* route(ChannelState& channel, const Message& message);

    /// When it has gone into all its queues. True where one of them keeps it on disk.
    bool store(const Placement& placement, const MessagePtr& message, ChannelState& publisher);
    /// Confirms leave in the order in which they become due; runs of them as one.
    void confirm(ChannelState& channel, std::uint64_t seqno, bool when_durable);
    void refuse(ChannelState& channel, std::uint64_t seqno);

private:
    /// As route(), where the channel's cache does not know it.
    const Route* find_route(ChannelState& channel, const Message& message);
    void publish_to_one(Queue& queue, ChannelState& channel, Publish& command);
    /// False where one of them refused it.
    bool publish_to_all(const std::vector<Queue*>& queues, ChannelState& channel, Publish& command);
    /// Notes the keys of CC and BCC headers, hides BCC, and gives replies their way back. False where the channel was failed.
    bool rewrite(ChannelState& channel, Publish& command);
    /// By all its keys; null where the channel was failed.
    const Route* route_copies(ChannelState& channel, const Publish& command);
    void move_in(ChannelState& channel, Publish& command);
    void count_copies(SessionState& session, std::size_t queues);

    CoreContext& core_;
    Paging& paging_;
    Dispatcher& dispatcher_;
    DeadLetters& dead_letters_;
    FlowControl& held_;
    DirectReplies& replies_;
    Tracer& tracer_;
    Sessions& sessions_;
    RemotePublishes& remote_publishes_;
    Transactions& transactions_;
    ReplicationEvents& replication_;
    /// Reused from publish to publish.
    Route copies_route_;
};

/// A message that was published goes into a queue. False where that refuses it.
[[gnu::always_inline]] inline bool offer(
    CoreContext& core, Queue& queue, MessagePtr&& message, Placement& placement,
    const Refusals& refusals) {
    if (refusals && refuses(*refusals, queue)) [[unlikely]]
        return false;
    ++queue.stats.publish;
    core.enqueue(queue, std::move(message), placement);
    return true;
}

}  // namespace lvt::broker
