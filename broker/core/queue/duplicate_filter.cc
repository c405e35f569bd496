#include "broker/core/queue/duplicate_filter.h"

#include <algorithm>

namespace lvt::broker {

std::optional<FilterId> DuplicateFilter::find(
    const DeduplicationKey& key, std::uint64_t now_ms) const {
    std::optional<FilterId> id = unrecorded_.find(key);
    if (id && !id->has_expired(now_ms)) return id;
    id = recorded_.find(key);
    if (!id || id->has_expired(now_ms)) return std::nullopt;
    const bool is_gone = id->is_cached() ? id->number <= evicted_ : released_.contains(id->number);
    return is_gone ? std::nullopt : id;
}

void DuplicateFilter::add(const FilterId& id) {
    unrecorded_.add(id);
    if (id.is_cached()) last_number_ = std::max(last_number_, id.number);
}

void DuplicateFilter::on_recorded(const QueueLogEntry& entry) {
    if (const auto* const counts = std::get_if<storage::CountsEntry>(&entry)) {
        on_recorded(*counts);
    } else if (const auto* const settled = std::get_if<storage::SettledEntry>(&entry)) {
        for (const storage::SeqRun& run : settled->runs)
            released_.erase(released_.lower_bound(run.first), released_.lower_bound(run.end()));
    } else if (const auto* const floor = std::get_if<storage::FloorEntry>(&entry)) {
        released_.erase(released_.begin(), released_.lower_bound(floor->floor));
    }
}

void DuplicateFilter::on_recorded(const storage::CountsEntry& entry) {
    const std::size_t now = recorded_.cached().size();
    const std::size_t before = std::exchange(cached_in_record_, now);
    if (now < before) evicted_in_record_ -= std::min(evicted_in_record_, before - now);
    const auto id =
        DeduplicationRecord::filter_id_of({entry.seq, entry.delivery_count, entry.return_count});
    if (!id) return;
    const FilterIds::ByNumber& ids = id->is_cached() ? recorded_.cached() : recorded_.of_messages();
    const auto stored = ids.find(id->number);
    if (stored == ids.end() || unrecorded_.erase(stored->second)) return;
    // The ID was forgotten while it was on its way to the record.
    if (!id->is_cached())
        released_.insert(id->number);
    else if (now > before && id->number <= evicted_)
        ++evicted_in_record_;
}

std::optional<FilterId> DuplicateFilter::id_of(storage::Seq seq) const {
    for (const FilterIds* const ids : {&unrecorded_, &recorded_}) {
        const auto found = ids->of_messages().find(seq);
        if (found != ids->of_messages().end() && !released_.contains(seq)) return found->second;
    }
    return std::nullopt;
}

void DuplicateFilter::release(storage::SeqRun run) {
    unrecorded_.release(run);
    const FilterIds::ByNumber& ids = recorded_.of_messages();
    for (auto at = ids.lower_bound(run.first); at != ids.end() && at->first < run.end(); ++at)
        released_.insert(released_.end(), at->first);
}

const FilterId* DuplicateFilter::oldest() const {
    const auto own = unrecorded_.cached().begin();
    const auto stored = recorded_.cached().upper_bound(evicted_);
    const bool has_own = own != unrecorded_.cached().end();
    if (stored == recorded_.cached().end()) return has_own ? &own->second : nullptr;
    return has_own && own->first < stored->first ? &own->second : &stored->second;
}

std::uint64_t DuplicateFilter::evict() {
    evicted_ = oldest()->number;
    last_number_ = std::max(last_number_, evicted_);
    unrecorded_.evict_through(evicted_);
    if (recorded_.cached().contains(evicted_)) ++evicted_in_record_;
    return evicted_;
}

}  // namespace lvt::broker
