// MoveJob: moves messages of a queue at an operator's request, either to another queue or back to
// the queue that dead-lettered them. It can also discard them. It goes no faster than the disk and
// the targets' nodes, so that a queue of any length moves within the memory limit.
#pragma once

#include "broker/core/admin/queue_jobs.h"
#include "broker/core/admin/queue_scan.h"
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
    bool is_waiting() const override;
    std::optional<Milliseconds> deadline() const override;
    AdminReply reply() override;

private:
    /// It has neither a queue nor a refusal if the message is to be discarded.
    struct Target {
        QueueEntry* queue = nullptr;
        /// It says why the message must stay, or is empty.
        std::string refusal = {};
    };

    // These return true when all selected messages have been examined.
    bool step_in_order(Queue& queue);
    bool step_by_position(Queue& queue);
    bool must_pause(const Queue& queue) const;
    /// Returns true if the messages in transit have had no answer for too long.
    bool is_stalled() const;
    /// Returns false, and pauses the job, if the DiskCredit has no space for the copy.
    bool has_space(const QueueEntry& target, const Message& copy);
    /// Returns why the job must end early, or null.
    const char* find_obstacle() const;
    /// Returns how many of the selected messages have not been moved.
    std::uint64_t count_rest(const Queue& queue) const;
    /// Loads the part from the store or the scratch file.
    void load(Queue& queue, const AbsentPart& part);
    /// Loads those messages of a page that are to be moved. Returns false if no page that has not
    /// been searched can contain `seq`.
    bool load_chosen(Queue& queue, storage::Seq seq);
    /// Returns false if the message needs another attempt, for lack of space or because it is in a page.
    bool move(Queue& queue, const QueuedMessage& entry);
    Target target_of(const Queue& queue, const Message& message);
    void leave(std::string reason);
    /// Sets others_ once, if this move would have taken their messages too.
    void find_other_moves(const Queue& queue);
    /// Returns a future time, if another move has messages in transit that may still arrive.
    std::optional<Milliseconds> others_awaited_until() const;
    /// Counts the messages that other moves have taken but not delivered as left.
    void leave_unmoved_by_others(const Queue& queue);

    CoreContext& core_;
    Paging& paging_;
    DeadLetters& letters_;
    RefusingQueues& refusing_;
    MoveMessages request_;
    /// Messages from this seq on arrived after the request, and stay.
    const storage::Seq end_;
    QueueScan scan_;
    bool has_examined_all_ = false;
    /// All positions of the request before this index have been examined.
    std::size_t next_position_ = 0;
    std::shared_ptr<const PagedPeek> peek_;
    /// The pages whose chosen messages have been loaded.
    std::set<storage::PageId> searched_;
    TurnWork work_;
    const std::shared_ptr<MoveProgress> progress_ = std::make_shared<MoveProgress>();
    /// These moves had messages of the queue in transit when this one had done its own work.
    MovesInTransit others_;
    /// The next copy has found no space since this time.
    std::optional<Milliseconds> lacks_space_since_;
    Milliseconds next_try_{0};
    std::uint64_t moved_ = 0;
    std::uint64_t left_ = 0;
    /// The first reason for which a message was left in the queue.
    std::string reason_;
    /// It names the trouble of a node that keeps the job from moving all messages.
    std::string failure_;
};

}  // namespace lvt::broker
