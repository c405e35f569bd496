#include "broker/core/queue/pending_dead_letters.h"

#include "broker/core/message/repacker.h"
#include "broker/core/queue/paged_ring.h"

#include <algorithm>

namespace lvt::broker {

namespace {

/// One round of retries sends at most this many messages to a queue elsewhere.
constexpr std::size_t kRetryWindowMax = 4096;

Milliseconds pause_after(Milliseconds previous, bool has_target) {
    using Pending = PendingDeadLetters;
    return has_target ? std::clamp(2 * previous, Pending::kRoomPauseMin, Pending::kPauseMax)
                      : std::clamp(2 * previous, Pending::kPauseMin, Pending::kPauseMax);
}

}  // namespace

PendingDeadLetters::~PendingDeadLetters() {
    for_each([this](const QueuedMessage& entry) { discharge(entry); });
}

void PendingDeadLetters::charge(const QueuedMessage& entry) {
    gauge_ += sizeof entry;
    if (entry.message->enter_queue()) gauge_ += entry.message->charge();
}

void PendingDeadLetters::discharge(const QueuedMessage& entry) {
    gauge_ -= sizeof entry;
    if (entry.message->leave_queue()) gauge_ -= entry.message->charge();
}

bool PendingDeadLetters::awaits(storage::QueueUid target) const {
    const auto found = lines_.lower_bound({target, DeathReason{}, {}});
    return found != lines_.end() && std::get<0>(found->first) == target;
}

std::size_t PendingDeadLetters::count_for(storage::QueueUid target) const {
    std::size_t count = 0;
    for (const auto& [key, line] : lines_)
        if (std::get<0>(key) == target) count += line.count - line.purged;
    return count;
}

std::size_t PendingDeadLetters::purge(storage::QueueUid target, Milliseconds now) {
    const std::size_t count = count_for(target);
    for (auto& [key, line] : lines_)
        if (std::get<0>(key) == target) line.left = line.purged = line.count;
    wake(target, now);
    return count;
}

std::optional<Milliseconds> PendingDeadLetters::next_try() const {
    std::optional<Milliseconds> next;
    for (const auto& [key, line] : lines_)
        if (!line.needs_page() && (!next || line.next_try < *next)) next = line.next_try;
    return next;
}

void PendingDeadLetters::hold(PendingDeadLetter death, Milliseconds now) {
    const Message& message = *death.entry.message;
    charge(death.entry);
    ++count_;
    bytes_ += message.charge();
    body_bytes_ += message.body().size();
    const bool has_target = death.rejected_by != storage::QueueUid();
    const bool was_in_line = death.is_retry && death.awaited == death.rejected_by;
    const bool was_first = was_in_line && has_target;
    Line& line = lines_[{death.rejected_by, death.reason, std::move(death.arrived)}];
    if (line.count++ == 0 || (was_first && line.returned == 0)) {
        line.pause = pause_after(was_in_line ? death.pause : Milliseconds(0), has_target);
        if (death.is_rejected_elsewhere) line.pause = std::min(line.pause, kRemotePauseMax);
        line.next_try = now + line.pause;
        line.left = 0;
        line.window = death.is_rejected_elsewhere ? 1 : 0;
    } else if (!was_in_line && !has_target) {
        line.next_try = std::min(line.next_try, now + kPauseMin);
    }
    if (was_first) {
        const std::size_t place = std::min(line.returned++, line.front.size());
        line.front.insert(
            line.front.begin() + static_cast<std::ptrdiff_t>(place), std::move(death.entry));
    } else {
        line.back_bytes += message.charge();
        line.back.push_back(std::move(death.entry));
    }
}

void PendingDeadLetters::wake(storage::QueueUid target, Milliseconds now) {
    for (auto& [key, line] : lines_)
        if (std::get<0>(key) == target) line.next_try = now;
}

QueuedMessage PendingDeadLetters::take_first(Line& line) {
    const bool is_at_back = line.front.empty();
    std::deque<QueuedMessage>& from = is_at_back ? line.back : line.front;
    QueuedMessage entry = std::move(from.front());
    from.pop_front();
    if (is_at_back) line.back_bytes -= entry.message->charge();
    discharge(entry);
    --line.count;
    if (line.purged > 0) --line.purged;
    --count_;
    bytes_ -= entry.message->charge();
    body_bytes_ -= entry.message->body().size();
    return entry;
}

std::optional<PendingDeadLetter> PendingDeadLetters::take_due(Milliseconds now) {
    const auto found = std::ranges::find_if(lines_, [now](const auto& one) {
        return one.second.next_try <= now && !one.second.needs_page();
    });
    if (found == lines_.end()) return std::nullopt;
    Line& line = found->second;
    const auto& [target, reason, arrived] = found->first;
    const bool has_target = target != storage::QueueUid();
    if (line.left == 0) {
        line.left = line.window > 0 ? line.window : line.count;
        line.window = std::min(2 * line.window, kRetryWindowMax);
        line.returned = 0;
    }
    const bool is_purged = line.purged > 0;
    PendingDeadLetter out{take_first(line), reason, true, arrived, true, target, line.pause};
    out.is_purged = is_purged;
    // The next message has a turn only if the target accepts this one, which ends the backoff.
    if (has_target) line.pause = {};
    if (line.count == 0) {
        lines_.erase(found);
    } else if (--line.left == 0) {
        line.pause = pause_after(line.pause, has_target);
        line.next_try = now + line.pause;
    }
    return out;
}

std::optional<QueuedMessage> PendingDeadLetters::take_any() {
    const auto found =
        std::ranges::find_if(lines_, [](const auto& one) { return !one.second.needs_page(); });
    if (found == lines_.end()) return std::nullopt;
    QueuedMessage entry = take_first(found->second);
    if (found->second.count == 0) lines_.erase(found);
    return entry;
}

std::vector<QueuedMessage> PendingDeadLetters::page_out(
    storage::PageId id, std::uint64_t least_bytes, std::uint64_t page_bytes,
    storage::Seq stored_end) {
    std::vector<QueuedMessage> out;
    for (auto& [key, line] : lines_) {
        // The first message is retried again and again, so it stays in memory.
        if (line.front.empty() && line.pages.empty()) {
            line.back_bytes -= line.back.front().message->charge();
            line.front.push_back(std::move(line.back.front()));
            line.back.pop_front();
        }
        const auto has_next = [&back = line.back, stored_end] {
            return !back.empty() && !awaits_commit(back.front(), stored_end);
        };
        if (line.back_bytes < least_bytes || !has_next()) continue;
        std::uint64_t bytes = 0;
        for (; bytes < page_bytes && has_next(); line.back.pop_front()) {
            bytes += line.back.front().message->charge();
            discharge(line.back.front());
            out.push_back(std::move(line.back.front()));
        }
        line.back_bytes -= bytes;
        line.pages.push_back(id);
        break;
    }
    return out;
}

std::optional<storage::PageId> PendingDeadLetters::take_wanted_page() {
    for (auto& [key, line] : lines_)
        if (line.needs_page() && !std::exchange(line.is_loading, true)) return line.pages.front();
    return std::nullopt;
}

bool PendingDeadLetters::is_loading(storage::PageId id) const {
    return std::ranges::any_of(lines_, [id](const auto& one) {
        return one.second.is_loading && one.second.pages.front() == id;
    });
}

void PendingDeadLetters::page_in(storage::PageId id, std::vector<QueuedMessage> entries) {
    for (auto& [key, line] : lines_) {
        if (!line.is_loading || line.pages.front() != id) continue;
        line.is_loading = false;
        line.pages.pop_front();
        for (QueuedMessage& entry : entries) {
            charge(entry);
            line.front.push_back(std::move(entry));
        }
        return;
    }
}

void PendingDeadLetters::repack(Repacker& repacker) {
    const auto replace = [&](QueuedMessage& entry) {
        MessagePtr copy = repacker.replacement_of(entry.message);
        if (!copy) return;
        discharge(entry);
        entry.message = std::move(copy);
        charge(entry);
    };
    for (auto& [key, line] : lines_) {
        std::ranges::for_each(line.front, replace);
        std::ranges::for_each(line.back, replace);
    }
}

}  // namespace lvt::broker
