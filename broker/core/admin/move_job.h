// MoveJob: moves messages of a queue at an operator's request, either to another queue or back to
// the queue that dead-lettered them. It can also discard them.
#pragma once

#include "broker/core/admin/queue_jobs.h"
#include "broker/core/context/turn_work.h"
#include "broker/core/delivery/dead_letters.h"

#include <set>

namespace lvt::broker {

class MoveJob final : public QueueJob {
public:
    MoveJob(
        AdminId id, const Queue& queue, CoreContext& core, Paging& paging, DeadLetters& letters,
        RefusingQueues& refusing, MoveMessages request);

    bool step(Queue& queue) override;
    AdminReply reply() override;

private:
    bool step_in_order(Queue& queue);
    bool step_by_position(Queue& queue);
    /// Loads the part from the store or the scratch file.
    void load(Queue& queue, const AbsentPart& part);
    /// Loads the chosen messages of a page. Returns false if no page can contain `seq`.
    bool load_chosen(Queue& queue, storage::Seq seq);
    /// `take()` removes the message from the queue, and returns nothing if it has left meanwhile.
    template <class Take>
    void move(Queue& queue, const QueuedMessage& entry, Take&& take);
    /// Returns null, and records the reason, if the message must stay.
    QueueEntry* target_of(const Queue& queue, const Message& message);
    QueueEntry* find_target(const Queue& queue, ByteView name);
    void leave(std::string reason);

    CoreContext& core_;
    Paging& paging_;
    DeadLetters& letters_;
    RefusingQueues& refusing_;
    MoveMessages request_;
    /// Messages from this seq on arrived after the request, and stay.
    const storage::Seq end_;
    /// All messages before this seq have been examined.
    storage::Seq at_ = 0;
    /// All positions of the request before this index have been examined.
    std::size_t next_position_ = 0;
    std::shared_ptr<const PagedPeek> peek_;
    /// The pages whose chosen messages have been loaded.
    std::set<storage::PageId> searched_;
    TurnWork work_;
    std::uint64_t moved_ = 0;
    std::uint64_t left_ = 0;
    /// The first reason for which a message was left in the queue.
    std::string reason_;
};

}  // namespace lvt::broker
