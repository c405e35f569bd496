// MoveJob: sends messages of a queue elsewhere, as somebody has asked: to another queue, back to where they died, or nowhere.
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

    bool go_on(Queue& queue) override;
    AdminReply reply() override;

private:
    bool go_on_in_order(Queue& queue);
    bool go_on_by_position(Queue& queue);
    /// Has the store or the scratch file give it back.
    void bring(Queue& queue, const AbsentPart& part);
    /// Has a page give back what of it was chosen; false: none can have the message that is looked for.
    bool bring_chosen(Queue& queue, storage::Seq seq);
    /// `take()` takes it out of the queue; nothing: it has gone meanwhile.
    template <class Take>
    void move(Queue& queue, const QueuedMessage& entry, Take&& take);
    /// Null where it is to stay, for a reason that is noted.
    QueueEntry* target_of(const Queue& queue, const Message& message);
    QueueEntry* find_target(const Queue& queue, ByteView name);
    void leave(std::string reason);

    CoreContext& core_;
    Paging& paging_;
    DeadLetters& letters_;
    RefusingQueues& refusing_;
    MoveMessages request_;
    /// Those that came later stay.
    const storage::Seq end_;
    /// All in front of it has been looked at.
    storage::Seq at_ = 0;
    /// The same among the positions.
    std::size_t next_position_ = 0;
    std::shared_ptr<const PagedLook> look_;
    /// Pages that have given back what was chosen.
    std::set<storage::PageId> searched_;
    TurnWork work_;
    std::uint64_t moved_ = 0;
    std::uint64_t left_ = 0;
    /// The first one.
    std::string reason_;
};

}  // namespace lvt::broker
