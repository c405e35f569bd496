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

bool is_cold(const Queue& queue, Seq seq) {
    const ColdRange& cold = queue.order.cold();
    return cold.from <= seq && seq < cold.to && !queue.is_settled(seq);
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
      end_(queue.order.next_seq()) {
    std::vector<Seq>& positions = request_.positions;
    std::sort(positions.begin(), positions.end());
    positions.erase(std::unique(positions.begin(), positions.end()), positions.end());
}

bool MoveJob::step(Queue& queue) {
    work_.begin_turn();
    return request_.positions.empty() ? step_in_order(queue) : step_by_position(queue);
}

bool MoveJob::step_in_order(Queue& queue) {
    const std::optional<AbsentPart> absent = find_absent(queue.order, at_);
    while (moved_ < request_.count) {
        if (work_.is_over()) return false;
        const QueuedMessage* const next = queue.order.find_from(at_);
        if (absent && absent->from < std::min(end_, next ? next->seq : end_))
            return load(queue, *absent), false;
        if (!next || next->seq >= end_) return true;
        if (left_ > 0 && request_.to == MoveMessages::To::queue) {
            // The remaining messages have the same target, and would be left too.
            left_ = std::min(request_.count - moved_, queue.order.ready());
            return true;
        }
        at_ = next->seq + 1;
        move(queue, *next, [&queue, seq = next->seq] { return queue.order.take_at(seq); });
    }
    return true;
}

void MoveJob::load(Queue& queue, const AbsentPart& part) {
    if (!part.page) return paging_.request_page_in(queue, true);
    // Pages load only in order, and one with messages that were left may come first.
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
        if (found == peek->entries.end() || !is_cold(queue, wanted)) {
            leave(kGone);
        } else {
            move(queue, *found, [&]() -> std::optional<QueuedMessage> {
                if (!is_cold(queue, wanted)) return std::nullopt;
                queue.persistents.add(queue.order.take_cold(*found));
                return *found;
            });
        }
    }
    for (; next_position_ < request_.positions.size(); ++next_position_) {
        if (work_.is_over()) return false;
        const Seq seq = request_.positions[next_position_];
        const QueuedMessage* const entry = queue.order.find_from(seq);
        if (entry && entry->seq == seq) {
            move(queue, *entry, [&] { return queue.order.take_at(seq); });
            continue;
        }
        if (is_cold(queue, seq)) {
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
    searched_.insert(found->id);
    const auto begin = request_.positions.begin() + static_cast<std::ptrdiff_t>(next_position_);
    const auto end = std::lower_bound(begin, request_.positions.end(), found->to);
    paging_.load_only(queue, found->id, {begin, end});
    return true;
}

template <class Take>
void MoveJob::move(Queue& queue, const QueuedMessage& entry, Take&& take) {
    // Other queues may run before the message is removed, which can invalidate `entry`.
    const MessagePtr message = entry.message;
    work_.add_message(message->properties().size(), message->body().size(), 1);
    QueueEntry* to = nullptr;
    MessagePtr copy;
    if (request_.to != MoveMessages::To::nowhere) {
        to = target_of(queue, *message);
        if (!to) return;
        if (to->here && to->here.get() != &queue && to->here->refuses_when_full &&
            refusing_.refuses(*to->here, *message))
            return leave(fmt::format("queue '{}' is full", to->name));
        copy = request_.to == MoveMessages::To::where_it_died
                   ? as_before_death(core_.pool, *message)
                   : moved_copy(core_.pool, *message);
        copy.mutable_get()->set_provenance(Provenance::moved);
        if (old_leader_may_drop(core_, *to, *copy))
            return leave(fmt::format(
                "the leader of queue '{}' may drop some as duplicates until it runs version 0.5.0",
                to->name));
    }
    const std::optional<QueuedMessage> taken = take();
    if (!taken) return;
    ++moved_;
    if (!to) return core_.settle(queue, taken->seq, *message);
    letters_.send(queue, *taken, copy, *to);
}

QueueEntry* MoveJob::target_of(const Queue& queue, const Message& message) {
    if (request_.to == MoveMessages::To::queue) return find_target(queue, request_.target);
    const auto died_in = last_death_queue(message);
    if (!died_in) return leave("not all are dead letters"), nullptr;
    return find_target(queue, *died_in);
}

QueueEntry* MoveJob::find_target(const Queue& queue, ByteView name) {
    const VirtualHost& vhost = *queue.entry.vhost;
    QueueEntry* const found = vhost.find_queue(name);
    if (!found) return leave(fmt::format("there is no queue '{}'", name)), nullptr;
    if (found->exclusive) return leave(fmt::format("queue '{}' is exclusive", name)), nullptr;
    if (letters_.mover().is_down(*found))
        return leave(fmt::format("the node of queue '{}' is down", name)), nullptr;
    const std::optional<Principal>& mover = request_.principal;
    if (mover && !has_right(core_.topology, *mover, vhost, Right::write, name))
        return leave(fmt::format("user '{}' may not write to queue '{}'", mover->user, name)),
               nullptr;
    return found;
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
    return out;
}

}  // namespace lvt::broker
