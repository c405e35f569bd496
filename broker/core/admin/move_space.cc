#include "broker/core/admin/move_space.h"

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr std::uint64_t kRoundBytes = std::uint64_t{8} << 20;
/// A round counts as consumed if no more of it is still in its targets.
constexpr std::uint64_t kStayingBytesMax = kRoundBytes / 8;
/// A move leaves this much, because the store takes space in large pieces.
constexpr std::uint64_t kMoveMarginBytes = std::uint64_t{4} << 20;
/// Each node measures its volume in this time.
constexpr Milliseconds kSpaceWait{3000};
constexpr Milliseconds kQuestionInterval{100};

/// `alarm` is that of the target's nodes. A copy that is not stored needs the disk only to be paged
/// out, which cannot wait if memory is short.
bool takes_scarce_space(AlarmState alarm, QueueEntry& target, const Message& copy) {
    if (!alarm.disk_is_critical) return false;
    Route route;
    route.add(target);
    return alarm.memory || (target.persistent && (copy.persistent() || route.keeps_all()));
}

}  // namespace

void MoveSpace::count_copy(QueueEntry& target, const Message& copy) {
    if (takes_scarce_space(mover_.alarm_at(target), target, copy)) {
        round_.bytes += copy.charge();
        Copies& copies = round_.copies[target.uid];
        ++copies.count;
        copies.bytes += copy.charge();
        round_.target = target.uid;
        note_room();
    }
    if (round_.bytes > 0) ++round_.messages;
}

bool MoveSpace::is_lacking(const Queue& source, std::uint64_t rest) const {
    if (round_.bytes < kRoundBytes || !measure_room()) return false;
    if (!round_.room) return true;
    return round_.bytes - round_.bytes_before_room + estimate_bytes(source, rest) > *round_.room;
}

void MoveSpace::update(const Queue& source, std::uint64_t rest) {
    note_room();
    if (has_run_out() && estimate_bytes(source, rest) < measure_room().value_or(0)) begin_round();
    if (!is_lacking(source, rest)) {
        deadline_.reset();
    } else if (!deadline_) {
        deadline_ = core_.now.monotonic + kSpaceWait;
        // The target's node must first report what the round has cost.
        next_question_ = core_.now.monotonic + kQuestionInterval;
    } else if (next_question_ <= core_.now.monotonic) {
        ask_for_backlogs();
    }
}

void MoveSpace::ask_for_backlogs() {
    next_question_ = core_.now.monotonic + kQuestionInterval;
    for (const auto& [uid, copies] : round_.copies)
        if (const QueueEntry* const target = core_.topology.find_entry(uid))
            mover_.ask_for_backlog(*target);
}

std::optional<Milliseconds> MoveSpace::awaited_until() const {
    if (!deadline_) return std::nullopt;
    const Milliseconds until = std::min(*deadline_, next_question_);
    return core_.now.monotonic < until ? std::optional(until) : std::nullopt;
}

bool MoveSpace::is_relieved() const {
    if (!deadline_) return false;
    std::uint64_t staying_bytes = 0;
    for (const auto& [uid, copies] : round_.copies) {
        const QueueEntry* const target = core_.topology.find_entry(uid);
        if (!target) continue;
        // Such a node writes each copy to its journal, where consumed ones can stay for long.
        const bool is_elsewhere = !target->here && !target->record();
        if (is_elsewhere && measure_room().value_or(kRoundBytes) < kRoundBytes) return false;
        const std::uint64_t backlog = mover_.count_backlog(*target).value_or(copies.count);
        staying_bytes += copies.bytes / copies.count * std::min(copies.count, backlog);
    }
    return staying_bytes <= kStayingBytesMax;
}

std::optional<std::uint64_t> MoveSpace::measure_room() const {
    if (round_.bytes == 0) return std::nullopt;
    const QueueEntry* const target = core_.topology.find_entry(round_.target);
    if (!target) return std::nullopt;
    const AlarmState alarm = mover_.alarm_at(*target);
    if (!alarm.disk_is_full) return std::nullopt;
    const std::uint64_t room =
        std::max(alarm.disk_usable_bytes, kMoveMarginBytes) - kMoveMarginBytes;
    // A replica writes each copy twice, and needs more space while it moves them to its tables.
    return target->replicated ? room / 5 * 2 : room;
}

void MoveSpace::note_room() {
    if (round_.room) return;
    round_.room = measure_room();
    round_.bytes_before_room = round_.bytes;
}

/// The source's average includes messages that stay or need no disk, and the round's is only a
/// sample. The lower one is safe to use, because a round also ends when it has filled its room.
std::uint64_t MoveSpace::estimate_bytes(const Queue& source, std::uint64_t rest) const {
    if (source.order.ready() == 0 || round_.messages == 0) return 0;
    const std::uint64_t average = source.order.ready_bytes() / source.order.ready();
    return rest * std::min(average, round_.bytes / round_.messages);
}

}  // namespace lvt::broker
