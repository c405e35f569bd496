#include "broker/core/admin/move_job.h"

#include "broker/core/context/permission_check.h"
#include "broker/core/delivery/deduplication.h"
#include "broker/core/message/death_headers.h"
#include "broker/core/message/message_copy.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

using storage::Seq;

namespace {

constexpr const char* kGone = "some are not in the queue any more";
constexpr const char* kNoReply = "the node of a target does not reply";
/// Copies for a silent leader go to its successor only when the link to it has timed out.
constexpr Milliseconds kFailoverTimeout = 3 * kLeaderTimeout;
/// The store frees the space of the originals within this time, so that the move can go on.
constexpr Milliseconds kSpaceWait{8000};
constexpr Milliseconds kSpaceCheckInterval{100};
constexpr std::uint64_t kMovingBytesMax = 2 * 1024 * 1024;

Milliseconds overdue_at(const MoveProgress& progress) {
    return progress.changed_at +
           (progress.has_replicated_target ? kFailoverTimeout : kLeaderTimeout);
}

const QueuedMessage* find_resident(const Queue& queue, Seq seq) {
    const QueuedMessage* const entry = queue.order.find_from(seq);
    return entry && entry->seq == seq ? entry : nullptr;
}

}  // namespace

MoveJob::MoveJob(
    AdminId id, const Queue& queue, CoreContext& core, Paging& paging, DeadLetters& letters,
    RefusingQueues& refusing, MoveMessages request)
    : QueueJob(id, queue.uid),
      core_(core),
      paging_(paging),
      letters_(letters),
      refusing_(refusing),
      request_(std::move(request)),
      end_(std::min(request_.before, queue.order.next_seq())),
      scan_(paging, 0) {
    std::vector<Seq>& positions = request_.positions;
    std::sort(positions.begin(), positions.end());
    positions.erase(std::unique(positions.begin(), positions.end()), positions.end());
}

bool MoveJob::step(Queue& queue) {
    work_.begin_turn();
    for (; progress_->returned > 0; --progress_->returned, --moved_) {
        const QueueEntry* const target = core_.topology.find_entry(*progress_->rejecting.begin());
        leave(target ? fmt::format("queue '{}' is full", target->name) : "a target was deleted");
    }
    if (const char* const obstacle = has_examined_all_ ? nullptr : find_obstacle()) {
        failure_ = obstacle;
        left_ = count_rest(queue);
        has_examined_all_ = true;
    }
    if (is_stalled()) {
        find_other_moves(queue);
        // The source has the only copy of the messages in transit, so it must not seem empty.
        moved_ -= progress_->in_transit;
        left_ += progress_->in_transit;
        failure_ = find_obstacle();
        leave_unmoved_by_others(queue);
        return true;
    }
    if (!has_examined_all_)
        has_examined_all_ =
            request_.positions.empty() ? step_in_order(queue) : step_by_position(queue);
    if (!has_examined_all_ || progress_->bytes_in_transit > 0 || progress_->returned > 0)
        return false;
    find_other_moves(queue);
    if (others_awaited_until()) return false;
    leave_unmoved_by_others(queue);
    return true;
}

void MoveJob::find_other_moves(const Queue& queue) {
    const bool moves_all = request_.positions.empty() && moved_ < request_.count;
    if (!moves_all || !others_.empty()) return;
    others_ = letters_.mover().find_moves(queue);
    others_.erase(progress_);
}

std::optional<Milliseconds> MoveJob::others_awaited_until() const {
    for (const auto& other : others_)
        if (other->in_transit > 0 && core_.now.monotonic < overdue_at(*other))
            return overdue_at(*other);
    return std::nullopt;
}

/// A script that repeats a move must not take the source for empty.
void MoveJob::leave_unmoved_by_others(const Queue& queue) {
    const auto was_rejected = [](const auto& other) { return !other->rejecting.empty(); };
    if (left_ == 0 && count_rest(queue) > 0 && std::ranges::any_of(others_, was_rejected)) {
        left_ = count_rest(queue);
        reason_ = "the target of another move has rejected some";
    }
    for (const auto& other : others_) {
        left_ += other->in_transit;
        if (other->in_transit > 0 && failure_.empty()) failure_ = kNoReply;
    }
}

const char* MoveJob::find_obstacle() const {
    if (is_stalled()) return kNoReply;
    // The next leader would have the originals of the messages that move now.
    if (core_.stopping) return "the queue's node is stopping";
    const bool has_run_out = lacks_space_since_ && *lacks_space_since_ + kSpaceWait < next_try_;
    return has_run_out ? "a node is low on disk" : nullptr;
}

bool MoveJob::has_space(const QueueEntry& target, const Message& copy) {
    if (core_.disk.fits(target, copy)) return lacks_space_since_.reset(), true;
    lacks_space_since_ = lacks_space_since_.value_or(core_.now.monotonic);
    next_try_ = core_.now.monotonic + kSpaceCheckInterval;
    return false;
}

bool MoveJob::is_waiting() const {
    if (is_stalled()) return false;
    if (has_examined_all_) return progress_->bytes_in_transit > 0 || others_awaited_until();
    if (core_.now.monotonic < next_try_) return true;
    // Throttled publishers resume at the same backlog, so neither side starves the other.
    return progress_->bytes_in_transit >= kMovingBytesMax || paging_.holds_up() ||
           core_.commits.unsynced_bytes() > core_.options.unsynced_bytes_max / 2;
}

std::optional<Milliseconds> MoveJob::deadline() const {
    if (core_.now.monotonic < next_try_) return next_try_;
    return progress_->bytes_in_transit > 0 ? overdue_at(*progress_) : others_awaited_until();
}

bool MoveJob::is_stalled() const {
    return deadline().value_or(Milliseconds::max()) <= core_.now.monotonic;
}

/// A target's check for space may run the source, which may then begin a read of its own.
bool MoveJob::must_pause(const Queue& queue) const {
    return work_.is_over() || is_waiting() || find_obstacle() || queue.reading || queue.loading;
}

std::uint64_t MoveJob::count_rest(const Queue& queue) const {
    return request_.positions.empty() ? std::min(request_.count - moved_, queue.order.ready())
                                      : request_.positions.size() - moved_;
}

bool MoveJob::step_in_order(Queue& queue) {
    scan_.resume(queue.order);
    while (moved_ < request_.count) {
        if (must_pause(queue) || progress_->returned > 0) return false;
        const QueuedMessage* const next = scan_.next(queue.order);
        const Seq seq = next ? std::min(next->seq, end_) : end_;
        const AbsentPart* const unread = scan_.unread_before(seq);
        if (!unread && seq == end_) return true;
        // The remaining messages have the same target, and would be left too.
        if (left_ > 0 && request_.to == MoveMessages::To::queue) {
            left_ = count_rest(queue);
            return true;
        }
        if (unread) {
            // Messages that are paged in and then left would fill the memory.
            left_ > 0 ? scan_.begin_read(queue, *unread) : load(queue, *unread);
            return false;
        }
        if (!move(queue, QueuedMessage(*next))) return false;
        scan_.pass(seq);
        searched_.clear();
    }
    return true;
}

void MoveJob::load(Queue& queue, const AbsentPart& part) {
    if (!part.page) return paging_.request_page_in(queue, true);
    // Pages load only in order, and one with requeued messages may come first.
    const QueuePage* first = part.page;
    queue.order.for_each_page([&](const QueuePage& page) {
        if (page.from < first->from) first = &page;
    });
    paging_.load_page(queue, first->id);
}

bool MoveJob::step_by_position(Queue& queue) {
    if (peek_) {
        const std::shared_ptr<const PagedPeek> peek = std::move(peek_);
        const Seq wanted = request_.positions[next_position_++];
        const auto found = std::ranges::find(peek->entries, wanted, &QueuedMessage::seq);
        if (found == peek->entries.end() || !queue.is_cold(wanted))
            leave(kGone);
        else if (!move(queue, *found))
            --next_position_;
    }
    for (; next_position_ < request_.positions.size(); ++next_position_) {
        if (must_pause(queue)) return false;
        const Seq seq = request_.positions[next_position_];
        if (const QueuedMessage* const entry = find_resident(queue, seq)) {
            if (!move(queue, QueuedMessage(*entry))) return false;
            continue;
        }
        if (queue.is_cold(seq)) {
            peek_ = paging_.peek(queue, seq, 1);
            return false;
        }
        if (load_chosen(queue, seq)) return false;
        leave(kGone);
    }
    return true;
}

bool MoveJob::load_chosen(Queue& queue, Seq seq) {
    std::optional<QueuePage> found;
    queue.order.for_each_page([&](const QueuePage& page) {
        if (page.from <= seq && seq < page.to && !searched_.contains(page.id)) found = page;
    });
    if (!found) return false;
    const auto begin = request_.positions.begin() + static_cast<std::ptrdiff_t>(next_position_);
    std::vector<Seq> chosen(begin, std::lower_bound(begin, request_.positions.end(), found->to));
    for (const auto& [position, copy] : scan_.copies())
        if (position < found->to && target_of(queue, *copy.message).refusal.empty())
            chosen.push_back(position);
    if (queue.reading || queue.loading) return true;
    searched_.insert(found->id);
    paging_.load_only(queue, found->id, std::move(chosen));
    return true;
}

/// `entry` must be a copy, because other queues may run before the message is removed.
bool MoveJob::move(Queue& queue, const QueuedMessage& entry) {
    const Message& message = *entry.message;
    work_.add_message(message.properties().size(), message.body().size(), 1);
    Target to = target_of(queue, message);
    MessagePtr copy;
    if (to.queue) {
        copy = request_.to == MoveMessages::To::where_it_died ? as_before_death(core_.pool, message)
                                                              : moved_copy(core_.pool, message);
        copy.mutable_get()->set_provenance(Provenance::moved);
    }
    if (!to.refusal.empty()) return leave(std::move(to.refusal)), true;
    if (to.queue && !has_space(*to.queue, *copy)) return false;
    if (!find_resident(queue, entry.seq) && !queue.is_cold(entry.seq))
        return !load_chosen(queue, entry.seq);
    Recount recount;
    const QueuedMessage taken = *queue.order.take_ahead(entry, recount);
    queue.persistents.add(recount);
    queue.leaves_head_on_disk = false;
    // The message behind it may be the next to expire.
    if (queue.needs_limit_checks) core_.list_to_run(queue);
    ++moved_;
    if (!to.queue) return core_.settle(queue, taken.seq, message), true;
    core_.output.grown_bytes += copy->charge();
    progress_->has_replicated_target |= to.queue->replicated;
    letters_.send(queue, taken, copy, *to.queue, progress_);
    return true;
}

MoveJob::Target MoveJob::target_of(const Queue& queue, const Message& message) {
    if (request_.to == MoveMessages::To::nowhere) return {};
    const std::optional<Bytes> wanted =
        request_.to == MoveMessages::To::queue ? request_.target : last_death_queue(message);
    if (!wanted) return {.refusal = "not all are dead letters"};
    const Bytes& name = *wanted;
    const VirtualHost& vhost = *queue.entry.vhost;
    QueueEntry* const found = vhost.find_queue(name);
    if (!found || found->going) return {.refusal = fmt::format("there is no queue '{}'", name)};
    if (core_.is_closed(*found))
        return {.refusal = fmt::format("queue '{}' is about to be deleted", name)};
    if (found->exclusive) return {.refusal = fmt::format("queue '{}' is exclusive", name)};
    if (letters_.mover().is_down(*found)) {
        failure_ = fmt::format("the node of queue '{}' is down", name);
        return {.refusal = failure_};
    }
    const std::optional<Principal>& mover = request_.principal;
    if (mover && !has_right(core_.topology, *mover, vhost, Right::write, name))
        return {.refusal = fmt::format("user '{}' may not write to queue '{}'", mover->user, name)};
    Queue* const here = found->here.get();
    const bool can_be_full = here && (here->table || found->settings.has_length_limit());
    if (progress_->rejecting.contains(found->uid) ||
        (can_be_full && here != &queue && refusing_.refuses(*here, message)))
        return {.refusal = fmt::format("queue '{}' is full", name)};
    return {found};
}

void MoveJob::leave(std::string reason) {
    ++left_;
    if (reason_.empty()) reason_ = std::move(reason);
}

AdminReply MoveJob::reply() {
    AdminReply out;
    out.text = std::move(reason_);
    out.count = moved_;
    out.left = left_;
    // A script must not go on to delete the source, as it would after a complete move.
    if (!failure_.empty() && left_ > 0) {
        out.outcome = AdminOutcome::unavailable;
        out.text = fmt::format("{} moved and {} left, because {}", moved_, left_, failure_);
    }
    return out;
}

}  // namespace lvt::broker
