#include "broker/core/queue/reserved_messages.h"

#include <ranges>

namespace lvt::broker {

using storage::Seq;

/// A dead letter that has not been read within a day counts as an ordinary message.
constexpr std::uint64_t kDeadLetterReadMs = 86'400'000;

std::unique_ptr<ReservedMessages> ReservedMessages::find(
    const QueueRecord& record, std::uint64_t system_ms, std::uint64_t now_ms) {
    std::unique_ptr<ReservedMessages> out;
    for (const auto& [seq, lease] : record.leases().all()) {
        const bool is_dead = LeaseRecord::is_dead_letter(lease);
        if (lease.until_ms <= system_ms && !is_dead) continue;
        if (!out) out = std::make_unique<ReservedMessages>();
        out->await(seq, now_ms + (is_dead ? kDeadLetterReadMs : lease.until_ms - system_ms));
    }
    return out;
}

void ReservedMessages::await(Seq seq, std::uint64_t until_ms) {
    awaited_.emplace(seq, until_ms);
    ends_.emplace(until_ms, seq);
}

void ReservedMessages::hold(QueuedMessage entry, std::uint64_t until_ms) {
    await(entry.seq, until_ms);
    add(std::move(entry));
}

void ReservedMessages::delay(QueuedMessage entry, std::uint64_t until_ms, std::uint64_t& gauge) {
    count_retry(entry, gauge);
    hold(std::move(entry), until_ms);
}

void ReservedMessages::count_retry(const QueuedMessage& entry, std::uint64_t& gauge) {
    // The message has a node in each of three trees.
    constexpr std::uint64_t kNodesBytes = 224;
    delayed_[entry.seq].add(gauge, kNodesBytes + entry.message->charge());
}

void ReservedMessages::forget(Seq seq) {
    if (const auto found = awaited_.extract(seq)) ends_.erase({found.mapped(), seq});
}

std::optional<QueuedMessage> ReservedMessages::take(Seq seq) {
    auto found = messages_.extract(seq);
    if (!found) return std::nullopt;
    ends_.erase({found.mapped().first, seq});
    delayed_.erase(seq);
    tally_.remove(*found.mapped().second.message);
    return std::move(found.mapped().second);
}

void ReservedMessages::add(QueuedMessage entry) {
    const Seq seq = entry.seq;
    tally_.add(*entry.message);
    messages_.emplace(seq, std::pair(awaited_.extract(seq).mapped(), std::move(entry)));
}

std::vector<Seq> ReservedMessages::first_awaited(std::size_t count_max) const {
    return awaited_ | std::views::keys | std::views::take(count_max) |
           std::ranges::to<std::vector>();
}

void ReservedMessages::pass(Seq covered) {
    while (!awaited_.empty() && awaited_.begin()->first < covered) {
        const auto missing = awaited_.begin();
        ends_.erase({missing->second, missing->first});
        awaited_.erase(missing);
    }
}

std::vector<QueuedMessage> ReservedMessages::take_due(std::uint64_t now_ms) {
    std::vector<QueuedMessage> out;
    while (!ends_.empty() && ends_.begin()->first <= now_ms) {
        const Seq seq = ends_.extract(ends_.begin()).value().second;
        // A message that has not been read yet is paged in like any other.
        awaited_.erase(seq);
        if (auto entry = take(seq)) out.push_back(std::move(*entry));
    }
    return out;
}

ReservedMessages::Taken ReservedMessages::take_first() {
    auto& [until, entry] = messages_.begin()->second;
    ends_.erase({until, entry.seq});
    const bool is_retry = delayed_.erase(entry.seq) > 0;
    tally_.remove(*entry.message);
    Taken out{std::move(entry), until, is_retry};
    messages_.erase(messages_.begin());
    return out;
}

}  // namespace lvt::broker
