#include "broker/core/record/deduplication_record.h"

#include <algorithm>

namespace lvt::broker {
namespace {

enum class IdPart : std::uint8_t { key, send, forget, filter };
constexpr int kIdPartShift = 59;

DeduplicationRecord::Counts id_part(
    storage::Seq tag, IdPart kind, std::uint64_t low_bits, std::uint64_t value) {
    const storage::Seq seq = tag | static_cast<storage::Seq>(kind) << kIdPartShift |
                             (low_bits & DeduplicationId::kFirstWordMask);
    return {seq, static_cast<std::uint32_t>(value >> 32), static_cast<std::uint32_t>(value)};
}

}  // namespace

std::optional<FilterId> FilterIds::find(const DeduplicationKey& key) const {
    const auto found = index_.find(key);
    if (found == index_.end()) return std::nullopt;
    return FilterId{key, found->second.number, found->second.until_ms};
}

void FilterIds::add(const FilterId& id) {
    ByNumber& ids = id.is_cached() ? cached_ : of_messages_;
    // Numbers nearly always ascend, which needs no search.
    if (!ids.empty() && id.number <= ids.rbegin()->first) {
        const auto old = ids.find(id.number);
        // A replay adds an ID again, after its predecessor has taken its place in the index.
        if (old != ids.end()) erase(ids, old);
    }
    ids.emplace_hint(ids.end(), id.number, id);
    index_[id.key] = {id.number, id.until_ms};
}

bool FilterIds::erase(const FilterId& id) {
    ByNumber& ids = id.is_cached() ? cached_ : of_messages_;
    const auto found = ids.find(id.number);
    if (found == ids.end() || found->second != id) return false;
    erase(ids, found);
    return true;
}

void FilterIds::release(storage::SeqRun run) {
    auto at = of_messages_.lower_bound(run.first);
    while (at != of_messages_.end() && at->first < run.end()) at = erase(of_messages_, at);
}

void FilterIds::evict_through(std::uint64_t number) {
    while (!cached_.empty() && cached_.begin()->first <= number) erase(cached_, cached_.begin());
}

FilterIds::ByNumber::iterator FilterIds::erase(ByNumber& ids, ByNumber::iterator at) {
    const FilterId& id = at->second;
    if (find(id.key) == id) index_.erase(id.key);
    // The buckets of a large index would otherwise outlive its IDs, without being counted.
    constexpr std::size_t kBucketsKept = 1024;
    if (index_.bucket_count() > kBucketsKept + 8 * index_.size()) index_.rehash(0);
    return ids.erase(at);
}

std::array<DeduplicationRecord::Counts, 2> DeduplicationRecord::parts_of(
    const DeduplicationId& id) {
    return {
        id_part(kTag, IdPart::key, id.key[0], id.key[1]),
        id_part(kTag, IdPart::send, id.sent_ms, id.sequence_number)};
}

DeduplicationRecord::Counts DeduplicationRecord::forget_through(std::uint64_t sequence_number) {
    return id_part(kTag, IdPart::forget, 0, sequence_number);
}

std::array<DeduplicationRecord::Counts, 2> DeduplicationRecord::parts_of(const FilterId& id) {
    return {
        id_part(kTag, IdPart::key, id.key[0], id.key[1]),
        id_part(kTag, IdPart::filter, id.until_ms, id.number)};
}

DeduplicationRecord::Counts DeduplicationRecord::evict_through(std::uint64_t number) {
    return id_part(kTag, IdPart::forget, 1, number);
}

std::optional<FilterId> DeduplicationRecord::filter_id_of(const Counts& part) {
    const std::uint64_t until_ms = part.seq & DeduplicationId::kFirstWordMask;
    if (part.seq != id_part(kTag, IdPart::filter, until_ms, 0).seq) return std::nullopt;
    return FilterId{{}, std::uint64_t{part.delivery_count} << 32 | part.return_count, until_ms};
}

std::optional<storage::Seq> DeduplicationRecord::message_of(const Counts& part) {
    const std::optional<FilterId> id = filter_id_of(part);
    return id && !id->is_cached() ? std::optional(id->number) : std::nullopt;
}

void DeduplicationRecord::apply(const Counts& part) {
    const std::uint64_t low_bits = part.seq & DeduplicationId::kFirstWordMask;
    const std::uint64_t value = std::uint64_t{part.delivery_count} << 32 | part.return_count;
    const auto kind = static_cast<IdPart>((part.seq & ~kTag) >> kIdPartShift);
    if (kind == IdPart::key) {
        key_ = {low_bits, value};
    } else if (kind == IdPart::send) {
        add({key_, value, low_bits});
    } else if (kind == IdPart::filter) {
        const FilterId id{key_, value, low_bits};
        if (!id.is_cached() || value > evicted_) filter_ids_.add(id);
    } else if (low_bits == 0) {
        forget(value);
    } else {
        evicted_ = std::max(evicted_, value);
        filter_ids_.evict_through(value);
    }
}

void DeduplicationRecord::add(const DeduplicationId& id) {
    if (id.sequence_number <= last_sequence_number()) return;
    while (!ids().empty() && ids().front().has_expired(id.sent_ms))
        forget(ids().front().sequence_number);
    ids_.push_back(id);
}

void DeduplicationRecord::forget(std::uint64_t through) {
    forgotten_ = std::max(forgotten_, through);
    while (first_ < ids_.size() && ids_[first_].sequence_number <= through) ++first_;
    if (4 * first_ < ids_.size()) return;
    const std::span<const DeduplicationId> rest = ids();
    ids_ = std::vector<DeduplicationId>(rest.begin(), rest.end());
    first_ = 0;
}

void DeduplicationRecord::append_to(std::vector<Counts>& out) const {
    if (forgotten_ > 0) out.push_back(forget_through(forgotten_));
    for (const DeduplicationId& id : ids())
        for (const Counts& part : parts_of(id)) out.push_back(part);
    if (evicted_ > 0) out.push_back(evict_through(evicted_));
    for (const auto* const ids : {&filter_ids_.of_messages(), &filter_ids_.cached()})
        for (const auto& [number, id] : *ids)
            for (const Counts& part : parts_of(id)) out.push_back(part);
}

}  // namespace lvt::broker
