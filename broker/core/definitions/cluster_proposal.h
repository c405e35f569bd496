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
        /// What happens when it is made, or was refused; none: the channel goes on.
        std::function<void(ChannelState&, const AdminReply& outcome)> after;
    };
    struct AnswerAdmin {
        AdminId id;
        /// Where nothing went wrong.
        AdminReply reply;
    };
    /// The core calls it when the change is settled. Such a proposal is never withdrawn.
    using Then = std::function<void()>;
    using Action = std::variant<Nothing, Client, AnswerAdmin, Then>;

    std::uint64_t number = 0;
    /// A node that has long been without a lease withdraws the proposal at this monotonic time.
    Milliseconds deadline{0};
    Action action;
    /// See ChangeDefinitions::user.
    Bytes user = {};
    /// This reserves the memory of the definitions until they are applied.
    MemoryShare memory = {};
    /// A client or an operator awaits the request, of which this may be only a part.
    bool can_fail = false;
    /// The proposal deletes this queue, or it is 0.
    storage::QueueUid deleted = {};
};

/// One that this node has carried out. Its answer waits until it is settled, since the client may
/// turn to one of them next.
struct AppliedProposal {
    Proposal proposal;
    /// In the group's log.
    std::uint64_t index = 0;
    AdminReply outcome;
};

}  // namespace lvt::broker
