#include "broker/core/delivery/dead_letter_marks.h"

#include <algorithm>
#include <array>

namespace lvt::broker {

namespace {

/// A mark is the position of its reason here, counted from 1. It is stored, so this order is frozen.
constexpr std::array<DeathReason, LeaseRecord::kDeadLetterMarks> kReasons{
    DeathReason::rejected, DeathReason::delivery_limit, DeathReason::expired, DeathReason::maxlen};

void store_mark(
    CoreContext& core, Queue& queue, const PendingDeadLetter& death, std::uint64_t end) {
    // A delayed message needs no mark, because it is still due after a restart.
    if (queue.delayed || !core.commits.keeps(queue) || !death.entry.message->persistent()) return;
    const MessageLease* const lease = queue.record.leases().find(death.entry.seq);
    core.commits.add_lease(
        queue,
        death.entry,
        {end, lease ? lease->secret : 0},
        core.now.monotonic + core.options.state_interval);
}

}  // namespace

void mark_dead_letter(CoreContext& core, Queue& queue, const PendingDeadLetter& death) {
    const auto position = std::ranges::find(kReasons, death.reason) - kReasons.begin();
    store_mark(core, queue, death, static_cast<std::uint64_t>(position) + 1);
}

void unmark_dead_letter(CoreContext& core, Queue& queue, const PendingDeadLetter& death) {
    store_mark(core, queue, death, 0);
}

void resume_dead_letter(
    CoreContext& core, Queue& queue, QueuedMessage entry, const MessageLease& mark) {
    const DeathReason reason = kReasons.at(mark.until_ms - 1);
    queue.held->forget(entry.seq);
    PendingDeadLetter death{std::move(entry), reason};
    // A mark does not say what its letter waits for, but a purge must find those that lack space.
    if (!core.disk.fits(death.entry.message->charge()))
        death.rejected_by = PendingDeadLetters::kDisk;
    // The first pause counts as over, so the attempt is due at once.
    pending_dead_letters_of(core, queue)
        .hold(std::move(death), core.elapsed() - PendingDeadLetters::kPauseMin);
}

PendingDeadLetters& pending_dead_letters_of(CoreContext& core, Queue& queue) {
    if (!queue.pending_dead_letters)
        queue.pending_dead_letters =
            std::make_unique<PendingDeadLetters>(core.topology.resident_gauge());
    queue.needs_limit_checks = true;
    core.list_to_run(queue);
    return *queue.pending_dead_letters;
}

}  // namespace lvt::broker
