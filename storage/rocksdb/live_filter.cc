#include "storage/rocksdb/live_filter.h"

#include "storage/rocksdb/chunk.h"

#include <algorithm>

namespace lvt::storage {
namespace {

/// Where the next chunk or body may be that is not dead; nothing where this one is not.
using SkipUntil = std::optional<Bytes>;

ByteView key_view(const rocksdb::Slice& slice) { return {slice.data(), slice.size()}; }

bool all_dead(const LiveIndex& live, QueueUid queue, ChunkReader chunk) {
    for (;;) {
        const Result<std::optional<ChunkMessage>> message = chunk.next();
        if (message.has_error()) return false;
        if (!message->has_value()) return true;
        if (!live.is_dead({queue, (*message)->seq})) return false;
    }
}

SkipUntil judge_chunk(const LiveIndex& live, ByteView key, ByteView value) {
    const std::optional<ParsedChunkKey> parsed = parse_chunk_key(key);
    if (!parsed) return std::nullopt;
    const QueueUid queue = parsed->queue;
    if (live.is_deleted(queue)) return queue_key(QueueUid{queue.value() + 1});
    const Seq floor = live.floor_of(queue);
    const Result<ChunkReader> chunk = ChunkReader::open(value, parsed->lane.priority);
    if (floor == 0 || chunk.has_error()) return std::nullopt;
    if (chunk->last() < floor && live.is_drained(queue))
        return chunk_key(queue, parsed->lane, floor);
    if (chunk->last() < floor || all_dead(live, queue, *chunk))
        return chunk_key(queue, parsed->lane, parsed->first) + '\0';
    return std::nullopt;
}

SkipUntil judge_body(const LiveIndex& live, ByteView key, ByteView value) {
    const std::optional<BodyRef> ref = parse_body_key(key);
    const Result<BodyPart> part = decode_body_part(value);
    // A target's queue is unknown if it was deleted and its marker is gone. It cannot be a new
    // queue, because an index is published before the entries of its retirement are written.
    if (!ref || part.has_error() || live.any_live(part->targets)) return std::nullopt;
    // All parts of a body have the same targets.
    return body_end_key(*ref);
}

SkipUntil judge_entry(
    LiveFilterFactory::Of of, const LiveIndex& live, ByteView key, ByteView value) {
    return of == LiveFilterFactory::Of::messages ? judge_chunk(live, key, value)
                                                 : judge_body(live, key, value);
}

std::vector<Target> messages_of_chunk(ByteView key, ByteView value) {
    std::vector<Target> messages;
    const std::optional<ParsedChunkKey> parsed = parse_chunk_key(key);
    if (!parsed) return messages;
    Result<ChunkReader> chunk = ChunkReader::open(value, parsed->lane.priority);
    if (chunk.has_error()) return messages;
    for (auto next = chunk->next(); next.has_value() && *next; next = chunk->next())
        messages.push_back({parsed->queue, (*next)->seq});
    return messages;
}

std::vector<Target> messages_of_body(ByteView value) {
    Result<BodyPart> part = decode_body_part(value);
    return part.has_error() ? std::vector<Target>() : std::move(part->targets);
}

class LiveFilter final : public rocksdb::CompactionFilter {
public:
    LiveFilter(
        LiveFilterFactory::Of of, std::shared_ptr<const LiveIndex> live, std::set<Bytes> known_keys)
        : of_(of), live_(std::move(live)), known_keys_(std::move(known_keys)) {}

    const char* Name() const override { return "leveret.live"; }
    bool IgnoreSnapshots() const override { return true; }

    // Never kRemove: that one writes a tombstone. Keys are written once, so nothing older can come back.
    Decision FilterV2(
        int, const rocksdb::Slice& key, ValueType, const rocksdb::Slice& value, std::string*,
        std::string* skip_until) const override {
        SkipUntil until = judge_entry(of_, *live_, key_view(key), key_view(value));
        if (!until) return Decision::kKeep;
        *skip_until = std::max(*until, last_known_below_floor(key_view(key)));
        return Decision::kRemoveAndSkipUntil;
    }

private:
    /// Returns the last known key up to the floor in the lane of `key`, or one before that lane.
    /// The chunks of a lane never overlap, so those in front of such a key end below the floor.
    Bytes last_known_below_floor(ByteView key) const {
        const std::optional<ParsedChunkKey> chunk = parse_chunk_key(key);
        if (!chunk) return {};
        const auto after = known_keys_.upper_bound(
            chunk_key(chunk->queue, chunk->lane, live_->floor_of(chunk->queue)));
        return after == known_keys_.begin() ? Bytes() : *std::prev(after);
    }

    LiveFilterFactory::Of of_;
    std::shared_ptr<const LiveIndex> live_;
    std::set<Bytes> known_keys_;
};

}  // namespace

void LiveFilterFactory::set_live(std::shared_ptr<const LiveIndex> live) {
    const std::lock_guard lock(mutex_);
    live_ = std::move(live);
}

void LiveFilterFactory::set_known_keys(std::set<Bytes> keys) {
    const std::lock_guard lock(mutex_);
    known_keys_ = std::move(keys);
}

std::shared_ptr<const LiveIndex> LiveFilterFactory::live() {
    const std::lock_guard lock(mutex_);
    return live_;
}

bool LiveFilterFactory::drops(const LiveIndex& live, ByteView key, ByteView value) const {
    return judge_entry(of_, live, key, value).has_value();
}

Target LiveFilterFactory::last_live_message(
    const LiveIndex& live, ByteView key, ByteView value) const {
    std::vector<Target> messages =
        of_ == Of::messages ? messages_of_chunk(key, value) : messages_of_body(value);
    while (!messages.empty() && !live.is_live(messages.back())) messages.pop_back();
    return messages.empty() ? Target{} : messages.back();
}

std::unique_ptr<rocksdb::CompactionFilter> LiveFilterFactory::CreateCompactionFilter(
    const rocksdb::CompactionFilter::Context&) {
    const std::lock_guard lock(mutex_);
    if (live_ == nullptr) return nullptr;
    return std::make_unique<LiveFilter>(of_, live_, known_keys_);
}

}  // namespace lvt::storage
