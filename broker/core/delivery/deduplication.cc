#include "broker/core/delivery/deduplication.h"

#include "broker/core/delivery/message_expiry.h"
#include "broker/core/delivery/resent_publishes.h"
#include "broker/core/message/message_copy.h"
#include "broker/core/queue/duplicate_filter.h"
#include "protocol/amqp/properties.h"

#include <openssl/sha.h>

#include <algorithm>
#include <utility>

namespace lvt::broker {
namespace {

constexpr ByteView kDefaultIdHeader = "x-deduplication-header";
constexpr int kScansBeforeIndex = 8;

/// Clients choose the width of an integer and the tag of a string, so neither is part of the ID.
DeduplicationKey hash_id(const amqp::FieldValue& value) {
    Bytes id;
    if (const auto number = value.integer())
        id = "l" + std::to_string(*number);
    else
        id = (value.string() ? 'S' : value.tag) + Bytes(value.raw);
    std::array<char, SHA256_DIGEST_LENGTH> digest{};
    // Unlike SHA256(), these need no global state, which a host's exit() may have freed.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
    SHA256_CTX state;
    SHA256_Init(&state);
    SHA256_Update(&state, id.data(), id.size());
    SHA256_Final(reinterpret_cast<unsigned char*>(digest.data()), &state);
#pragma GCC diagnostic pop
    return {
        load_big_endian<std::uint64_t>(digest.data()) & DeduplicationId::kFirstWordMask,
        load_big_endian<std::uint64_t>(digest.data() + sizeof(std::uint64_t))};
}

constexpr ByteView kIdTtlHeader = "x-cache-ttl";
/// The timer frees expired IDs in batches, this long after the first one is due.
constexpr std::uint64_t kIdExpirySlackMs = 1000;
/// No timer overflows with this wait.
constexpr std::uint64_t kIdWaitMaxMs = std::uint64_t{1} << 42;
/// One step evicts at most this many IDs, so that other clients wait for a millisecond or two.
constexpr std::size_t kEvictedAtOnce = 4096;
/// Each new ID evicts up to this many that are expired or surplus, which keeps up with any flood.
constexpr std::size_t kEvictedPerId = 2;
/// A queue remembers at most this many packets of MQTT.
constexpr std::size_t kPacketsMax = 65'536;
constexpr std::uint64_t kIdBytes = IdAccounts::kBytesPerId;

/// An argument that an earlier version has stored may be 0, which counts as absent.
std::uint64_t cache_size_of(const QueueSettings& settings) {
    return settings.cache_size.value_or(0);
}

std::uint64_t id_end_ms(const CoreContext& core, const Queue& queue, MessageIds& ids) {
    std::uint64_t ttl = queue.entry.settings.cache_ttl_ms.value_or(0);
    if (const auto own = ids.header(kIdTtlHeader); own && own->integer() > 0)
        ttl = static_cast<std::uint64_t>(*own->integer());
    if (ttl == 0) return FilterId::kForever;
    const std::uint64_t end = core.wall_ms() + ttl;
    return end < FilterId::kExpiriesBegin ? end : FilterId::kForever - 1;
}

/// Returns FilterId::until_ms for an ID that ends with this message.
std::uint64_t end_with(const Message& message, const Queue& queue) {
    const std::optional<std::uint64_t> end = expiry_of(message, queue);
    const bool fits = end && *end < FilterId::kExpiriesEnd - FilterId::kExpiriesBegin;
    return fits ? FilterId::kExpiriesBegin + *end : 0;
}

/// Returns true if the ID's message only waits to be removed, because it has expired.
bool has_expired_message(const CoreContext& core, const Queue& queue, const FilterId& id) {
    if (!id.has_expiring_message() || id.until_ms - FilterId::kExpiriesBegin > core.wall_ms())
        return false;
    const QueuedMessage* const resident = queue.order.find_from(id.number);
    bool is_ready = (resident && resident->seq == id.number) || queue.is_cold(id.number);
    queue.order.for_each_page([&](const QueuePage& page) {
        is_ready = is_ready || (page.from <= id.number && id.number < page.to);
    });
    return is_ready;
}

void add_filter_id(CoreContext& core, Queue& queue, const FilterId& id, const Message& message) {
    queue.duplicates->add(id);
    queue.entry.count_ids();
    // The ID of a transient message must not suppress the repetition after a crash has lost it.
    if (!core.commits.keeps(queue) || !message.persistent()) return;
    core.commits.add_filter_id(queue, id, core.now.monotonic + core.options.publish_interval);
}

/// Evicts the oldest cached IDs while `must_go(const FilterId&)` returns true, but at most `most`.
template <class MustGo>
void evict_while(CoreContext& core, Queue& queue, std::size_t most, MustGo must_go) {
    DuplicateFilter& filter = *queue.duplicates;
    std::uint64_t last = 0;
    std::size_t count = 0;
    for (; count < most && filter.cached() > 0 && must_go(*filter.oldest()); ++count)
        last = filter.evict();
    if (count == 0) return;
    queue.entry.count_ids();
    if (!core.commits.keeps(queue)) return;
    queue.changes.note_counts(DeduplicationRecord::evict_through(last));
    core.commits.add_dirty(queue, core.now.monotonic + core.options.state_interval);
    // The record frees the IDs of one commit at once, so slices must not pile up.
    if (count >= kEvictedAtOnce) core.commits.request();
}

/// Returns true if this node must make room on all nodes. Operators lower the watermark at run time
/// to block publishers, which is no reason to forget IDs.
bool exceeds_budget(const CoreContext& core) {
    return core.pinned.is_exceeded() && core.pinned.total() > core.options.pinned_bytes_max &&
           core.ids.leads_largest_cache();
}

/// A leader's half limits only new IDs. A takeover adds none, because the replica had them already.
bool lacks_room_for_new_id(const CoreContext& core) {
    return !core.pinned.led_keys_fit(core.key_bytes - core.ids.replica_bytes()) ||
           exceeds_budget(core);
}

/// The caches keep an eighth of the memory for keys, however much the other keys take.
void trim_caches_while(CoreContext& core, std::size_t most, bool (&is_short)(const CoreContext&)) {
    const std::uint64_t kept = core.pinned.key_bytes_max() / 8;
    for (; most > 0 && core.ids.led_cache_bytes() > kept && is_short(core); --most)
        if (const auto uid = core.ids.largest_led_cache())
            evict_while(
                core, *core.topology.find_queue(*uid), 1, [](const FilterId&) { return true; });
}

/// Nobody has asked for these IDs, so they displace no others, and take at most a quarter of the
/// memory for keys.
void remember_packet(
    CoreContext& core, Queue& queue, const DeduplicationKey& identity, const Message& message) {
    const DuplicateFilter& filter = *queue.duplicates;
    const auto is_full = [&] {
        const std::uint64_t bytes_max = core.pinned.key_bytes_max() / 4;
        return filter.cached() >= kPacketsMax || lacks_room_for_new_id(core) ||
               (bytes_max > 0 && core.ids.led_cache_bytes() > bytes_max);
    };
    evict_while(core, queue, kEvictedPerId, [&](const FilterId& oldest) {
        return oldest.has_expired(core.wall_ms()) || is_full();
    });
    const std::uint64_t until_ms = core.wall_ms() + DeduplicationId::kWindowMs;
    add_filter_id(core, queue, {identity, filter.next_number(), until_ms}, message);
    queue.needs_limit_checks = true;
}

/// Returns 0 for a cached ID that is left from earlier settings, and that nothing else would end.
std::uint64_t end_of_id(const CoreContext& core, const Queue& queue, const FilterId& id) {
    const QueueSettings& settings = queue.entry.settings;
    const bool is_packet = remembers_packets(queue.entry) &&
                           id.until_ms <= core.wall_ms() + 2 * DeduplicationId::kWindowMs;
    const bool fits_cache =
        id.until_ms == FilterId::kForever ? cache_size_of(settings) > 0 : caches_ids(settings);
    // Version 0.4.0 has stored a very long TTL as kForever too.
    const bool fits_ttl = core.wall_ms() + settings.cache_ttl_ms.value_or(0) >= FilterId::kForever;
    return is_packet || (settings.deduplicates && (fits_cache || fits_ttl)) ? id.until_ms : 0;
}

struct IdLookup {
    /// The queue would remember the message by this key.
    DeduplicationKey key;
    std::optional<FilterId> known;
};

std::optional<IdLookup> look_up_id(const CoreContext& core, const Queue& queue, MessageIds& ids) {
    const std::optional<DeduplicationKey> key = ids.key_in(queue.entry.settings);
    if (!key) return std::nullopt;
    IdLookup out{*key, queue.duplicates->find(*key, core.wall_ms())};
    // A message that a restart loses gets another key, so that it suppresses no persistent one.
    if (core.commits.keeps(queue) && !ids.message().persistent()) {
        out.key[1] = ~out.key[1];
        if (!out.known) out.known = queue.duplicates->find(out.key, core.wall_ms());
    }
    if (out.known && out.known->is_cached() && end_of_id(core, queue, *out.known) == 0)
        out.known.reset();
    if (out.known && has_expired_message(core, queue, *out.known)) out.known.reset();
    return out;
}

/// Returns true if a nack reaches the message's publisher, and loses nothing.
bool can_be_nacked(MessageIds& ids) {
    return ids.message().provenance() == Provenance::published && !ids.is_moved();
}

/// A leader that is stopping holds its consumers' messages for the next leader, which gets their
/// acks. It cannot tell whether such a message is finished.
bool may_be_acknowledged(const CoreContext& core, const Queue& queue, const FilterId& id) {
    return core.stopping && queue.claimed && queue.claimed->knows(storage::Seq{id.number});
}

}  // namespace

std::optional<DeduplicationKey> MessageIds::key_in(const QueueSettings& settings) {
    if (!settings.deduplicates) return std::nullopt;
    const auto id = header(
        settings.deduplication_header ? ByteView(*settings.deduplication_header)
                                      : kDefaultIdHeader);
    if (!id || id->tag == 'V') return std::nullopt;
    if (hashed_ == nullptr || hashed_ != id->raw.data()) key_ = hash_id(*id);
    hashed_ = id->raw.data();
    return key_;
}

std::optional<amqp::FieldValue> MessageIds::header(ByteView name) {
    if (scans_ <= kScansBeforeIndex) {
        const amqp::TableView headers(
            amqp::Properties(message_.properties()).headers().value_or(ByteView()));
        if (scans_++ < kScansBeforeIndex) return headers.find(name);
        for (const auto& [key, value] : headers) index_.emplace(key, value);
    }
    const auto found = index_.find(name);
    return found == index_.end() ? std::nullopt : std::optional(found->second);
}

bool MessageIds::is_dead_letter() { return header(kDeaths).has_value(); }

bool caches_ids(const QueueSettings& settings) {
    return cache_size_of(settings) > 0 || settings.cache_ttl_ms.value_or(0) > 0;
}

std::uint64_t fixed_key_bytes(const CoreContext& core) {
    return core.key_bytes - core.ids.replica_bytes() - core.ids.led_cache_bytes();
}

void trim_caches(CoreContext& core) { trim_caches_while(core, kEvictedAtOnce, exceeds_budget); }

void load_filter(Queue& queue) {
    const DeduplicationRecord& record = queue.record.deduplication();
    const bool is_needed = queue.entry.settings.deduplicates || record.filter_ids().size() > 0;
    if (queue.duplicates || queue.stream || !is_needed) return;
    queue.duplicates = std::make_unique<DuplicateFilter>(record);
    queue.entry.count_ids();
}

bool remembers_packets(const QueueEntry& queue) {
    return !queue.settings.deduplicates && queue.rules().takes_resent_publishes;
}

Screening screen_packet(const CoreContext& core, Queue& queue, const DeduplicationKey& identity) {
    if (!queue.duplicates)
        queue.duplicates = std::make_unique<DuplicateFilter>(queue.record.deduplication());
    if (queue.duplicates->find(identity, core.wall_ms()))
        return {Screening::Verdict::duplicate, {}};
    return {Screening::Verdict::accept, identity};
}

Screening screen(const CoreContext& core, const Queue& queue, MessageIds& ids) {
    const std::optional<IdLookup> id = look_up_id(core, queue, ids);
    if (!id) return {};
    if (id->known) {
        const bool is_cached = id->known->is_cached();
        // An undelivered message is no predecessor. So chains that a failure has forked merge again.
        const bool succeeds = !is_cached && !queue.order.is_undelivered(id->known->number) &&
                              (ids.message().provenance() == Provenance::successor ||
                               may_be_acknowledged(core, queue, *id->known));
        if (!succeeds && !ids.is_moved()) return {Screening::Verdict::duplicate, {}};
        // An ID that ends with its message passes to the new one.
        if (is_cached) return {};
    }
    if (caches_ids(queue.entry.settings) || core.is_forecast_accepted ||
        core.pinned.led_keys_fit(fixed_key_bytes(core) + kIdBytes))
        return {Screening::Verdict::accept, id->key};
    return {can_be_nacked(ids) ? Screening::Verdict::no_memory : Screening::Verdict::accept, {}};
}

bool may_lack_memory(const CoreContext& core, const Queue& queue, const Message& message) {
    MessageIds ids(message);
    const std::optional<IdLookup> id = look_up_id(core, queue, ids);
    // The first attempt of a retry may not have been marked as a successor.
    return id && !id->known && !ids.is_moved();
}

void remember_id(CoreContext& core, Queue& queue, const DeduplicationKey& key, MessageIds& ids) {
    const Message& message = ids.message();
    const QueueSettings& settings = queue.entry.settings;
    if (!settings.deduplicates) return remember_packet(core, queue, key, message);
    const DuplicateFilter& filter = *queue.duplicates;
    const std::uint64_t size = cache_size_of(settings);
    evict_while(core, queue, kEvictedAtOnce, [&](const FilterId&) {
        return size > 0 && filter.cached() >= size;
    });
    evict_while(core, queue, kEvictedPerId, [&](const FilterId& oldest) {
        return oldest.has_expired(core.wall_ms());
    });
    trim_caches_while(core, kEvictedPerId, lacks_room_for_new_id);
    if (!caches_ids(settings)) {
        // The predecessor must not get the ID back if the new message is settled first.
        if (const auto old = filter.find(key, core.wall_ms()); old && !old->is_cached())
            CommitBuilder::release_ids(queue, {old->number, 1});
        const FilterId id{key, queue.order.next_seq() - 1, end_with(message, queue)};
        return add_filter_id(core, queue, id, message);
    }
    const FilterId id{key, filter.next_number(), id_end_ms(core, queue, ids)};
    add_filter_id(core, queue, id, message);
    // QueueLimits arms the timer in the queue's next run.
    if (id.until_ms != FilterId::kForever) queue.needs_limit_checks = true;
}

void move_id(CoreContext& core, Queue& queue, FilterId id, const Message& message) {
    id.number = queue.order.next_seq() - 1;
    add_filter_id(core, queue, id, message);
}

void expire_ids(CoreContext& core, Queue& queue) {
    evict_while(core, queue, kEvictedAtOnce, [&](const FilterId& oldest) {
        return end_of_id(core, queue, oldest) <= core.wall_ms();
    });
}

std::optional<Milliseconds> next_id_expiry(const CoreContext& core, const Queue& queue) {
    const FilterId* const oldest = queue.duplicates->oldest();
    if (!oldest) return std::nullopt;
    const std::uint64_t end_ms = end_of_id(core, queue, *oldest);
    if (end_ms == FilterId::kForever) return std::nullopt;
    const std::uint64_t due_ms = end_ms + kIdExpirySlackMs;
    // The next slice of overdue IDs is evicted in a later turn.
    const std::uint64_t left = due_ms > core.wall_ms() ? due_ms - core.wall_ms() : 1;
    return core.now.monotonic + Milliseconds(std::min(left, kIdWaitMaxMs));
}

void forget_ids(CoreContext& core, Queue& queue) {
    evict_while(core, queue, queue.duplicates->cached(), [](const FilterId&) { return true; });
    CommitBuilder::release_ids(queue, {1, queue.order.next_seq()});
}

}  // namespace lvt::broker
