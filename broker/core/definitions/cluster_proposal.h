// What the core waits for of the cluster's metadata group.
#pragma once

#include "broker/core/api/admin_request.h"
#include "broker/core/queue/queue.h"
#include "protocol/amqp/method.h"

#include <functional>
#include <memory>
#include <optional>
#include <variant>

namespace lvt::broker {

struct ChannelState;

/// A change of topology that was handed to the group.
struct Proposal {
    struct Nothing {};
    /// A client's channel waits for it.
    struct Client {
        ChannelKey channel;
        /// What it is told just before the change is made; null: nothing.
        std::unique_ptr<amqp::Method> before;
        /// What happens when it is made, or was refused; none: the channel goes on.
        std::function<void(ChannelState&, const AdminReply& outcome)> after;
        /// What it asked for is done, whatever becomes of the change.
        bool done = false;
        /// The channel has gone on without the result (see ChangePipeline).
        bool is_pipelined = false;
        /// If this is set, it runs instead of `after` when a pipelined change has been made.
        std::function<void(ChannelState&)> check;
    };
    struct AnswerAdmin {
        AdminId id;
        /// Where nothing went wrong.
        AdminReply reply;
    };
    using Action = std::variant<Nothing, Client, AnswerAdmin>;

    std::uint64_t number = 0;
    /// Monotonic: nobody waits for it after that.
    Milliseconds deadline{0};
    Action action;
    /// See ChangeDefinitions::user.
    Bytes user = {};
    /// This reserves the memory of the definitions until they are applied.
    MemoryShare memory = {};
    /// This is the queue of a fenced deletion, or 0.
    storage::QueueUid fenced_queue = {};
};

/// One that this node has carried out. Its answer waits for the other nodes, since the client may turn to one of them next.
struct AppliedProposal {
    Proposal proposal;
    /// In the group's log.
    std::uint64_t index = 0;
    AdminReply outcome;
};

}  // namespace lvt::broker
