#include "broker/core/delivery/deduplication.h"

#include "broker/core/message/message_copy.h"
#include "broker/core/queue/duplicate_filter.h"
#include "protocol/amqp/properties.h"

#include <openssl/sha.h>

#include <algorithm>

namespace lvt::broker {

namespace {

constexpr ByteView kDefaultIdHeader = "x-deduplication-header";
constexpr ByteView kIdTtlHeader = "x-cache-ttl";
/// The timer frees expired IDs in batches, this long after the first one is due.
constexpr Milliseconds kIdExpirySlack{1000};
/// No timer overflows with this wait.
constexpr std::uint64_t kIdWaitMaxMs = std::uint64_t{1} << 42;

amqp::TableView header_table(const Message& message) {
    return amqp::TableView(amqp::Properties(message.properties()).headers().value_or(ByteView()));
}

/// Clients choose the width of an integer and the tag of a string, so neither is part of the ID.
DeduplicationKey hash_id(const amqp::FieldValue& value) {
    Bytes id;
    if (const auto number = value.integer())
        id = "l" + std::to_string(*number);
    else
        id = (value.string() ? 'S' : value.tag) + Bytes(value.raw);
    std::array<char, SHA256_DIGEST_LENGTH> digest{};
    SHA256(
        reinterpret_cast<const unsigned char*>(id.data()),
        id.size(),
        reinterpret_cast<unsigned char*>(digest.data()));
    return {
        load_big_endian<std::uint64_t>(digest.data()) & DeduplicationId::kFirstWordMask,
        load_big_endian<std::uint64_t>(digest.data() + sizeof(std::uint64_t))};
}

/// An argument that an earlier version has stored may be 0, which counts as absent.
std::uint64_t cache_size_of(const QueueSettings& settings) {
    return settings.cache_size.value_or(0);
}

bool caches_ids(const QueueSettings& settings) {
    return cache_size_of(settings) > 0 || settings.cache_ttl_ms.value_or(0) > 0;
}

std::uint64_t id_end_ms(const CoreContext& core, const Queue& queue, const Message& message) {
    std::uint64_t ttl = queue.entry.settings.cache_ttl_ms.value_or(0);
    if (const auto own = header_table(message).find(kIdTtlHeader); own && own->integer() > 0)
        ttl = static_cast<std::uint64_t>(*own->integer());
    return ttl == 0 ? FilterId::kForever : std::min(core.wall_ms() + ttl, FilterId::kForever);
}

void add_filter_id(CoreContext& core, Queue& queue, const FilterId& id, const Message& message) {
    queue.duplicates->add(id);
    // The ID of a transient message must not suppress the repetition after a crash has lost it.
    if (!core.commits.keeps(queue) || !message.persistent()) return;
    core.commits.add_filter_id(queue, id, core.now.monotonic + core.options.publish_interval);
}

/// Evicts the oldest cached IDs while `must_go(const FilterId&)` returns true.
template <class MustGo>
void evict_while(CoreContext& core, Queue& queue, MustGo must_go) {
    DuplicateFilter& filter = *queue.duplicates;
    std::uint64_t last = 0;
    while (filter.oldest() && must_go(*filter.oldest())) last = filter.evict();
    if (last == 0 || !core.commits.keeps(queue)) return;
    queue.changes.note_counts(DeduplicationRecord::evict_through(last));
    core.commits.add_dirty(queue, core.now.monotonic + core.options.state_interval);
}

}  // namespace

void load_filter(CoreContext& core, Queue& queue) {
    const DeduplicationRecord& record = queue.record.deduplication();
    const bool is_needed = queue.entry.settings.deduplicates || !record.cached_ids().empty();
    if (queue.duplicates || queue.stream || !is_needed) return;
    queue.duplicates = std::make_unique<DuplicateFilter>(core.key_bytes, record.last_cached());
    for (const auto& [number, id] : record.cached_ids()) queue.duplicates->add(id);
    for (const auto& [seq, id] : record.message_ids())
        if (!queue.is_settled(seq)) queue.duplicates->add(id);
}

Screening screen(const CoreContext& core, const Queue& queue, const Message& message) {
    const QueueSettings& settings = queue.entry.settings;
    if (!settings.deduplicates || !core.topology.supports(FeatureLevel::v0_4)) return {};
    const amqp::TableView headers = header_table(message);
    const auto id = headers.find(
        settings.deduplication_header ? *settings.deduplication_header : kDefaultIdHeader);
    if (!id || id->tag == 'V') return {};
    DeduplicationKey key = hash_id(*id);
    const DuplicateFilter& filter = *queue.duplicates;
    bool is_known = filter.contains(key, core.wall_ms());
    // A message that a restart loses gets another key, so that it suppresses no persistent one.
    if (core.commits.keeps(queue) && !message.persistent()) {
        key[1] = ~key[1];
        is_known = is_known || filter.contains(key, core.wall_ms());
    }
    const bool fits = (caches_ids(settings) && filter.cached() > 0) ||
                      core.pinned.keys_fit(DuplicateFilter::kBytesPerId);
    if (!is_known && fits) return {Screening::Verdict::accept, key};
    // A dead letter that returns for a retry is the only copy of its message.
    if (headers.find(kDeaths)) return {};
    return {is_known ? Screening::Verdict::duplicate : Screening::Verdict::no_memory, {}};
}

void remember_id(
    CoreContext& core, Queue& queue, const DeduplicationKey& key, const Message& message) {
    const QueueSettings& settings = queue.entry.settings;
    if (!caches_ids(settings))
        return add_filter_id(core, queue, {key, queue.order.next_seq() - 1, 0}, message);
    const DuplicateFilter& filter = *queue.duplicates;
    std::size_t kept = filter.cached();
    if (kept > 0 && !core.pinned.keys_fit(DuplicateFilter::kBytesPerId)) --kept;
    if (const std::uint64_t size = cache_size_of(settings))
        kept = std::min<std::uint64_t>(kept, size - 1);
    evict_while(core, queue, [&](const FilterId& oldest) {
        return filter.cached() > kept || oldest.has_expired(core.wall_ms());
    });
    const FilterId id{key, filter.next_number(), id_end_ms(core, queue, message)};
    add_filter_id(core, queue, id, message);
    // QueueLimits arms the timer in the queue's next run.
    if (id.until_ms != FilterId::kForever) queue.needs_limit_checks = true;
}

void move_id(CoreContext& core, Queue& queue, FilterId id, const Message& message) {
    id.number = queue.order.next_seq() - 1;
    add_filter_id(core, queue, id, message);
}

void expire_ids(CoreContext& core, Queue& queue) {
    const bool is_on = queue.entry.settings.deduplicates;
    evict_while(core, queue, [&](const FilterId& oldest) {
        return !is_on || oldest.has_expired(core.wall_ms());
    });
}

std::optional<Milliseconds> next_id_expiry(const CoreContext& core, const Queue& queue) {
    const FilterId* const oldest = queue.duplicates->oldest();
    if (!oldest || oldest->until_ms == FilterId::kForever) return std::nullopt;
    const std::uint64_t left = oldest->until_ms - std::min(oldest->until_ms, core.wall_ms());
    return core.now.monotonic + kIdExpirySlack + Milliseconds(std::min(left, kIdWaitMaxMs));
}

void forget_ids(CoreContext& core, Queue& queue) {
    evict_while(core, queue, [](const FilterId&) { return true; });
    queue.duplicates->release({1, queue.order.next_seq()});
}

}  // namespace lvt::broker
