// MessagePicker: delivers chosen messages from anywhere in a queue, so that SQS can serve one
// message group past the backlog of another. The messages that it passes stay where they are.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/context/session_state.h"
#include "broker/core/delivery/paging.h"

#include <memory>
#include <unordered_map>

namespace lvt::broker {

class Dispatcher;
class Sessions;

class MessagePicker {
public:
    MessagePicker(CoreContext& core, Sessions& sessions, Paging& paging, Dispatcher& dispatcher)
        : core_(core), sessions_(sessions), paging_(paging), dispatcher_(dispatcher) {}

    /// Searches one part of the queue: some thousand messages in memory, or one read from disk.
    /// The channel is paused during a read.
    void perform(ChannelState& channel, Pick& command);

private:
    struct Read {
        /// The ChannelState::incarnation of the channel that has asked for it.
        std::uint64_t channel = 0;
        std::shared_ptr<const PagedPeek> peek;
    };

    /// Returns false if the step must wait for the disk.
    bool step(ChannelState& channel, Queue& queue, Pick& command);
    /// Delivers what the search wants of `candidates`. These are all ready messages below `end`.
    void deliver_wanted(
        ChannelState& channel, Queue& queue, Pick& command,
        const std::vector<QueuedMessage>& candidates, storage::Seq end);
    bool is_wanted(const Queue& queue, const MessageSearch& search, const QueuedMessage& entry);
    void load_wanted(
        Queue& queue, const MessageSearch& search, const std::vector<QueuedMessage>& candidates);

    CoreContext& core_;
    Sessions& sessions_;
    Paging& paging_;
    Dispatcher& dispatcher_;
    std::unordered_map<storage::QueueUid, Read> reads_;
};

}  // namespace lvt::broker
