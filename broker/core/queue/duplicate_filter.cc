#include "broker/core/queue/duplicate_filter.h"

#include <algorithm>

namespace lvt::broker {

bool DuplicateFilter::contains(const Key& key, std::uint64_t now_ms) const {
    const auto found = index_.find(key);
    return found != index_.end() && !found->second->has_expired(now_ms);
}

void DuplicateFilter::add(const FilterId& id) {
    const auto [at, is_new] = (id.is_cached() ? cached_ : of_messages_).emplace(id.number, id);
    if (!is_new) return;
    index_[id.key] = &at->second;
    memory_.add(gauge_, kBytesPerId);
    if (id.is_cached()) last_number_ = std::max(last_number_, id.number);
}

std::optional<FilterId> DuplicateFilter::id_of(storage::Seq seq) const {
    const auto found = of_messages_.find(seq);
    return found == of_messages_.end() ? std::nullopt : std::optional(found->second);
}

void DuplicateFilter::release(storage::SeqRun run) {
    auto at = of_messages_.lower_bound(run.first);
    while (at != of_messages_.end() && at->first < run.end()) at = erase(of_messages_, at);
}

std::uint64_t DuplicateFilter::evict() {
    const std::uint64_t number = cached_.begin()->first;
    erase(cached_, cached_.begin());
    return number;
}

DuplicateFilter::Ids::iterator DuplicateFilter::erase(Ids& ids, Ids::iterator at) {
    const auto found = index_.find(at->second.key);
    if (found != index_.end() && found->second == &at->second) index_.erase(found);
    // The buckets of a large index would otherwise outlive its IDs, without being counted.
    constexpr std::size_t kBucketsKept = 1024;
    if (index_.bucket_count() > kBucketsKept + 8 * index_.size()) index_.rehash(0);
    memory_.remove(kBytesPerId);
    return ids.erase(at);
}

}  // namespace lvt::broker
