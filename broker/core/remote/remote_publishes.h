// RemotePublishes: publishes of this node's clients to replicated queues, or to queues of other
// nodes. This node routes and counts the message, and sends it once to each leader or owner, where
// ForwardedPublishes enqueues it. The confirm waits for their answers (see PublishConfirms).
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker {

class DeadLetters;
class Enqueuer;
class FlowControl;
class Peers;
class PublishConfirms;
class PublishRetries;
class Sessions;
struct Enqueued;

class RemotePublishes {
public:
    RemotePublishes(
        CoreContext& core, Sessions& sessions, Peers& peers, FlowControl& flow_control,
        Enqueuer& enqueuer, DeadLetters& dead_letters, PublishRetries& retries,
        PublishConfirms& confirms)
        : core_(core),
          sessions_(sessions),
          peers_(peers),
          flow_control_(flow_control),
          enqueuer_(enqueuer),
          dead_letters_(dead_letters),
          retries_(retries),
          confirms_(confirms) {}

    /// Returns false if a queue rejected the message or is unavailable. If `transaction` is not
    /// null, it collects the answers in place of a confirm.
    bool publish(
        const Route& route, ChannelState& channel, Publish& command,
        const RemoteWaitPtr* transaction);

private:
    struct Parts;

    /// Adds a queue that another node leads, or that is unavailable.
    bool add_here(Parts& parts, const Route& route, const Enqueued& enqueued);
    void add_elsewhere(Parts& parts, const ChannelState& channel, const QueueEntry& queue);
    /// `wait` may be null. `seqno` is the publish's number if its only part confirms it, or 0.
    void send_parts(
        Parts& parts, ChannelState& channel, const RemoteWaitPtr& wait, std::uint64_t seqno);
    RemoteWaitPtr confirm_when_all(const ChannelState& channel, std::uint64_t seqno, bool stored);

    CoreContext& core_;
    Sessions& sessions_;
    Peers& peers_;
    FlowControl& flow_control_;
    Enqueuer& enqueuer_;
    DeadLetters& dead_letters_;
    PublishRetries& retries_;
    PublishConfirms& confirms_;
};

}  // namespace lvt::broker
