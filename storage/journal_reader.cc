#include "storage/journal_reader.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace lvt::storage {
namespace {

/// A message takes about this many bytes of a record in addition to its content.
constexpr std::size_t kEntryBytes = 32;

Lsn lsn_before(Lsn lsn) { return Lsn{lsn.value() - 1}; }

}  // namespace

void merge(ColdBatch& batch, ColdBatch older) {
    const auto behind = [&](const StoredMessage& message) { return message.seq >= older.covered; };
    std::erase_if(batch.messages, behind);
    batch.covered = std::min(batch.covered, older.covered);
    if (older.messages.empty()) return;
    const auto by_seq = [](const StoredMessage& a, const StoredMessage& b) {
        return a.seq < b.seq;
    };
    const auto middle = static_cast<std::ptrdiff_t>(older.messages.size());
    std::vector<StoredMessage> all = std::move(older.messages);
    std::move(batch.messages.begin(), batch.messages.end(), std::back_inserter(all));
    std::inplace_merge(all.begin(), all.begin() + middle, all.end(), by_seq);
    const auto end = std::unique(
        all.begin(), all.end(), [](const auto& a, const auto& b) { return a.seq == b.seq; });
    all.erase(end, all.end());
    batch.messages = std::move(all);
}

Result<void> JournalReader::recover(
    const Sources& from, Lsn after, Lsn last, RecoveryVisitor& visitor) {
    last_ = last;
    return from.commits(after, last, [&](Lsn lsn, ByteView record) -> Result<void> {
        index_.begin_commit(lsn, record.size());
        RecordReader reader(record);
        for (RecordEntry entry;;) {
            const Result<bool> found = reader.next(entry);
            if (found.has_error()) return found.error();
            if (!*found) return {};
            if (auto* const message = std::get_if<MessageEntry>(&entry))
                LVT_TRY(show(from, lsn, *message, visitor));
            else if (const auto* const piece = std::get_if<PieceEntry>(&entry))
                index_.add(*piece);
        }
    });
}

Result<void> JournalReader::follow(const Sources& from, Lsn last) {
    if (last <= last_) return {};
    const Lsn after = std::exchange(last_, last);
    return from.commits(after, last, [&](Lsn lsn, ByteView record) {
        index_.begin_commit(lsn, record.size());
        return for_each_entry(record, [&](const RecordEntry& entry) -> Result<void> {
            if (const auto* const message = std::get_if<MessageEntry>(&entry))
                index_.add(*message);
            else if (const auto* const piece = std::get_if<PieceEntry>(&entry))
                index_.add(*piece);
            return {};
        });
    });
}

Result<void> JournalReader::show(
    const Sources& from, Lsn lsn, MessageEntry& entry, RecoveryVisitor& visitor) {
    Bytes first;
    if (entry.body_id != 0) {
        Result<std::optional<Bytes>> piece = read_piece(from, entry.body_id, 0);
        if (piece.has_error()) return std::move(piece).error();
        if (*piece) first = std::move(**piece);
        entry.content = first;
    }
    LVT_TRY(visitor.on_message(lsn, entry));
    if (!entry.targets.empty())
        index_.add(entry);
    else if (entry.body_id != 0)
        index_.forget_body(entry.body_id);
    return {};
}

Result<ColdBatch> JournalReader::read(
    const Sources& from, const ColdRead& read, const NewestLive& live) {
    ColdBatch batch{read.queue, read.from, {}, read.to};
    std::vector<Found> found;
    LVT_TRY(find_all(from, read, found, batch.covered));
    std::uint64_t bytes = 0;
    Seq previous = 0;
    for (Found& one : found) {
        const Seq seq = one.message.seq;
        if (seq >= batch.covered) break;
        if (seq == std::exchange(previous, seq)) continue;
        if (bytes >= read.bytes_max && !batch.messages.empty()) {
            batch.covered = seq;
            break;
        }
        if (one.body_id != 0) {
            Result<std::optional<Bytes>> content =
                read_content(from, one.body_id, one.content_bytes);
            if (content.has_error()) return std::move(content).error();
            if (!*content && live()->is_dead({read.queue, seq})) continue;
            one.message.content = std::move(*content).value_or(Bytes());
        }
        bytes += one.content_bytes;
        batch.messages.push_back(std::move(one.message));
    }
    return batch;
}

/// Finds about the requested amount, sorted by seq, with nothing missing below `covered`. The
/// result may have unwanted messages and duplicates.
Result<void> JournalReader::find_all(
    const Sources& from, const ColdRead& read, std::vector<Found>& found, Seq& covered) {
    std::uint64_t bytes = 0;
    std::uint64_t largest = 0;
    for (const JournalIndex::Stretch& stretch : index_.stretches(read.queue, read.from)) {
        if (stretch.first >= read.to) break;
        // What read() cuts off a stretch is read again, so a batch ends with a whole one if it can.
        if (bytes + largest > read.bytes_max && !found.empty()) {
            covered = stretch.first;
            break;
        }
        const std::size_t had = found.size();
        LVT_TRY(find(from, read, stretch.begin, stretch.end, found));
        const std::uint64_t before = bytes;
        for (std::size_t i = had; i < found.size(); ++i) bytes += found[i].content_bytes;
        largest = std::max(largest, bytes - before);
    }
    for (const JournalIndex::Late& late : index_.late(read.queue)) {
        if (late.seq < read.from || late.seq >= covered) continue;
        LVT_TRY(find(from, {read.queue, late.seq, late.seq + 1, 0}, late.lsn, late.lsn, found));
    }
    const auto seq_of = [](const Found& one) { return one.message.seq; };
    if (!std::ranges::is_sorted(found, {}, seq_of)) std::ranges::stable_sort(found, {}, seq_of);
    return {};
}

/// Appends the requested messages that are in the commits [begin, end].
Result<void> JournalReader::find(
    const Sources& from, const ColdRead& read, Lsn begin, Lsn end, std::vector<Found>& found) {
    return from.commits(lsn_before(begin), end, [&](Lsn, ByteView record) -> Result<void> {
        std::size_t useful = 0;
        LVT_TRY(for_each_entry(record, [&](const RecordEntry& entry) -> Result<void> {
            const auto* const message = std::get_if<MessageEntry>(&entry);
            if (message == nullptr) return {};
            // Recovery did not keep this message, so its pieces may have been deleted.
            if (message->body_id != 0 && !index_.knows_body(message->body_id)) return {};
            for (const Target& target : message->targets) {
                if (target.queue != read.queue || target.seq < read.from || target.seq >= read.to)
                    continue;
                found.push_back(
                    {{target.seq, message->header, Bytes(message->content)},
                     message->body_id,
                     message->content_bytes});
                useful += kEntryBytes + message->content.size();
            }
            return {};
        }));
        wasted_bytes_ += record.size() - std::min(record.size(), useful);
        return {};
    });
}

Result<std::optional<Bytes>> JournalReader::read_content(
    const Sources& from, std::uint64_t body_id, std::uint64_t bytes) const {
    Bytes content;
    content.reserve(bytes);
    for (std::uint32_t part = 0; part < pieces_of(bytes); ++part) {
        Result<std::optional<Bytes>> piece = read_piece(from, body_id, part);
        if (piece.has_error() || !*piece) return piece;
        content.append(**piece);
    }
    if (content.size() == bytes) return std::optional<Bytes>(std::move(content));
    return Error{
        ErrorKind::corrupt,
        "the pieces of a message's content do not have its size: body " + std::to_string(body_id)};
}

Result<std::optional<Bytes>> JournalReader::read_piece(
    const Sources& from, std::uint64_t body_id, std::uint32_t part) const {
    const std::optional<Lsn> lsn = index_.find_piece(body_id, part);
    if (!lsn) return from.retired_piece(body_id, part);
    std::optional<Bytes> found;
    const auto take = [&](const RecordEntry& entry) -> Result<void> {
        const auto* const piece = std::get_if<PieceEntry>(&entry);
        if (piece != nullptr && piece->body_id == body_id && piece->part == part)
            found.emplace(piece->bytes);
        return {};
    };
    LVT_TRY(from.commits(lsn_before(*lsn), *lsn, [&](Lsn, ByteView record) {
        return for_each_entry(record, take);
    }));
    return found;
}

}  // namespace lvt::storage
