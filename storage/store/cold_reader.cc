#include "storage/store/cold_reader.h"

#include <algorithm>

namespace lvt::storage {
namespace {

/// A scan may hold a block of each table, so only a few stay open.
constexpr std::size_t kOpenScansMax = 4;

/// One lane's messages from a seq on.
class LaneReader {
public:
    LaneReader(ChunkDb& db, QueueUid queue, LaneKey lane) : db_(&db), queue_(queue), lane_(lane) {}

    /// To the first message that is not below `from`, which must not be below an earlier one.
    Result<void> start(Seq from) {
        if (!cursor_ || (end_ && from >= *end_)) open_cursor(from);
        const Bytes key = chunk_key(queue_, lane_, from);
        cursor_->seek(key);
        // The chunk that holds it may begin before it. A seek back reads a block of each table.
        if (!cursor_->valid() || cursor_->key() != key) cursor_->seek_back(key);
        if (!cursor_->valid()) cursor_->seek(chunk_key(queue_, lane_, 0));
        LVT_TRY(open_chunk());
        while (current_ && current_->seq < from) LVT_TRY(next());
        return {};
    }

    /// Returns the size of the chunk that begins with current(), or 0.
    std::size_t beginning_bytes() const {
        return current_->seq == chunk_->first() ? cursor_->value().size() : 0;
    }
    /// Moves to the first message that is not below `seq`.
    Result<void> skip_to(Seq seq) {
        if (seq > chunk_->last()) return start(seq);
        while (current_ && current_->seq < seq) LVT_TRY(next());
        return {};
    }

    const std::optional<ChunkMessage>& current() const { return current_; }
    /// Returns the content of current(), which shares one copy of its chunk with its neighbours.
    SharedBytes content() {
        const ByteView chunk = cursor_->value();
        if (copy_.empty()) copy_ = SharedBytes::copy_of(chunk);
        const ByteView content = current_->content;
        return copy_.share({copy_.data() + (content.data() - chunk.data()), content.size()});
    }

    Result<void> next() {
        Result<std::optional<ChunkMessage>> message = chunk_->next();
        current_ = message.has_value() ? *message : std::nullopt;
        if (current_) return {};
        cursor_->next();
        return open_chunk();
    }

private:
    void open_cursor(Seq from) {
        ChunkDb::LaneScan scan = db_->scan_lane(queue_, lane_, from);
        cursor_ = std::move(scan.cursor);
        end_ = scan.end;
    }

    /// Returns false at the end of the lane, or after an error. It may replace the cursor.
    bool has_chunk() {
        while (!cursor_->valid() && end_ && cursor_->status().has_value()) {
            const Seq from = *end_;
            open_cursor(from);
            cursor_->seek(chunk_key(queue_, lane_, from));
        }
        return cursor_->valid();
    }

    Result<void> open_chunk() {
        current_.reset();
        copy_ = {};
        for (; has_chunk(); cursor_->next()) {
            const Result<ChunkReader> chunk = ChunkReader::open(cursor_->value(), lane_.priority);
            // The core notices the messages that are missing with a chunk that cannot be decoded.
            if (chunk.has_error() && chunk.error().kind == ErrorKind::corrupt) continue;
            if (chunk.has_error()) return chunk.error();
            chunk_.emplace(*chunk);
            const Result<std::optional<ChunkMessage>> message = chunk_->next();
            if (message.has_error()) continue;
            current_ = *message;
            if (current_) return {};
        }
        return cursor_->status();
    }

    ChunkDb* db_;
    QueueUid queue_;
    LaneKey lane_;
    /// These two are a ChunkDb::LaneScan.
    std::unique_ptr<ChunkDb::Cursor> cursor_;
    std::optional<Seq> end_;
    std::optional<ChunkReader> chunk_;
    std::optional<ChunkMessage> current_;
    SharedBytes copy_;
};

/// Reads contents that are not in their chunks. Those of one queue usually follow each other.
class BodyReader {
public:
    explicit BodyReader(ChunkDb& db) : db_(db) {}

    /// Returns nothing if a part of the content is missing.
    Result<std::optional<Bytes>> read(BodyRef ref, std::uint64_t bytes) {
        Bytes content;
        content.reserve(bytes);
        for (; content.size() < bytes && move_to(body_key(ref)); ++ref.part) {
            const Result<BodyPart> body = decode_body_part(cursor_->value());
            if (body.has_error() && body.error().kind == ErrorKind::corrupt) break;
            if (body.has_error()) return body.error();
            content.append(body->bytes);
        }
        if (content.size() == bytes) return std::optional<Bytes>(std::move(content));
        if (cursor_) LVT_TRY(cursor_->status());
        return std::optional<Bytes>();
    }

private:
    bool move_to(const Bytes& key) {
        const auto is_there = [&] { return cursor_->valid() && cursor_->key() == key; };
        if (cursor_ && cursor_->valid())
            cursor_->next();
        else
            cursor_ = db_.scan(ChunkDb::Space::bodies, {}, {});
        if (!is_there()) cursor_->seek(key);
        return is_there();
    }

    ChunkDb& db_;
    std::unique_ptr<ChunkDb::Cursor> cursor_;
};

}  // namespace

/// Reads the lanes of one queue in consecutive batches.
class ColdReader::Scan {
public:
    Scan(ChunkDb& db, const StoredLanes& lanes, const ColdRead& read)
        : db_(db), lanes_(lanes), next_{read.queue, read.from}, bodies_(db) {
        next_.priority_min = read.priority_min;
        next_.priority_max = read.priority_max;
    }

    Result<void> start() {
        for (const StoredLanes::Lane& lane : lanes_.lanes) {
            if (lane.high < next_.from || !next_.wants_priority(lane.key.priority)) continue;
            LVT_TRY(readers_.emplace_back(db_, next_.queue, lane.key).start(next_.from));
        }
        return {};
    }

    bool continues_with(const StoredLanes& lanes, const ColdRead& read) const {
        return read.queue == next_.queue && read.from == next_.from &&
               read.priority_min == next_.priority_min && read.priority_max == next_.priority_max &&
               lanes == lanes_;
    }

    /// Requires continues_with(). The scan can go on if the batch ends before `read.to`.
    Result<ColdBatch> read(const ColdRead& read, const NewestLive& live);

private:
    ChunkDb& db_;
    StoredLanes lanes_;
    /// This has the queue, the start and the priorities of the next read.
    ColdRead next_;
    std::vector<LaneReader> readers_;
    BodyReader bodies_;
};

Result<ColdBatch> ColdReader::Scan::read(const ColdRead& read, const NewestLive& live) {
    ColdBatch batch{read.queue, read.from, {}, read.to};
    std::shared_ptr<const LiveIndex> index = live();
    std::size_t bytes = 0;
    for (;;) {
        LaneReader* least = nullptr;
        for (LaneReader& reader : readers_) {
            if (!reader.current() || reader.current()->seq >= read.to) continue;
            if (least == nullptr || reader.current()->seq < least->current()->seq) least = &reader;
        }
        if (least == nullptr) return batch;
        const ChunkMessage& message = *least->current();
        if (const Seq wanted = read.next_wanted(message.seq); wanted != message.seq) {
            if (wanted >= read.to) return batch;
            LVT_TRY(least->skip_to(wanted));
            continue;
        }
        // The late lane has a second copy of a message that was stored twice.
        if (!batch.messages.empty() && batch.messages.back().seq == message.seq) {
            LVT_TRY(least->next());
            continue;
        }
        // A batch ends with a whole chunk if it can, because the next read then finds its start at once.
        if (bytes + least->beginning_bytes() >= read.bytes_max && !batch.messages.empty()) {
            batch.covered = next_.from = message.seq;
            return batch;
        }
        const Target target{read.queue, message.seq};
        if (!index->is_dead(target)) {
            std::optional<SharedBytes> content;
            if (message.body) {
                LVT_TRY_ASSIGN(
                    std::optional<Bytes> body, bodies_.read(*message.body, message.content_bytes));
                if (body) content.emplace(std::move(*body));
                // It may have died since.
                index = live();
                if (!content && !index->is_dead(target)) content.emplace();
            } else {
                content =
                    read.only.empty() ? least->content() : SharedBytes::copy_of(message.content);
            }
            if (content) {
                bytes += content->size();
                batch.messages.push_back({message.seq, message.header, std::move(*content)});
            }
        }
        LVT_TRY(least->next());
    }
}

ColdReader::ColdReader() = default;
ColdReader::~ColdReader() = default;

Result<ColdBatch> ColdReader::read(
    ChunkDb& db, const StoredLanes& lanes, const ColdRead& read, const NewestLive& live) {
    close_outdated_cursors(db);
    std::unique_ptr<Scan> scan;
    const auto open = std::ranges::find_if(
        scans_, [&](const auto& one) { return one->continues_with(lanes, read); });
    if (open == scans_.end()) {
        scan = std::make_unique<Scan>(db, lanes, read);
        LVT_TRY(scan->start());
    } else {
        scan = std::move(*open);
        scans_.erase(open);
    }
    Result<ColdBatch> batch = scan->read(read, live);
    if (batch.has_value() && batch->covered < read.to) scans_.push_back(std::move(scan));
    if (scans_.size() > kOpenScansMax) scans_.erase(scans_.begin());
    return batch;
}

void ColdReader::close_cursors() { scans_.clear(); }

void ColdReader::close_outdated_cursors(ChunkDb& db) {
    const std::uint64_t version = db.version();
    if (std::exchange(version_, version) != version) close_cursors();
}

}  // namespace lvt::storage
