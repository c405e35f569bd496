#include "storage/journal/journal_reader.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

namespace lvt::storage {
namespace {

/// A message takes about this many bytes of a record in addition to its content.
constexpr std::size_t kEntryBytes = 32;

Lsn lsn_before(Lsn lsn) { return Lsn{lsn.value() - 1}; }

/// Returns true if the first stretch may have a message that the read wants.
bool begins_wanted(std::span<const JournalIndex::Stretch> stretches, const ColdRead& read) {
    const Seq end = stretches.size() > 1 ? std::min(stretches[1].first, read.to) : read.to;
    return read.next_wanted(stretches.front().first) < end;
}

/// Removes the first exact stretches, and returns their slices: one, and more within the limits.
std::vector<JournalSlice> take_slices(
    std::span<const JournalIndex::Stretch>& stretches, const ColdRead& read,
    std::uint64_t bytes_max, std::size_t count_max) {
    std::vector<JournalSlice> slices;
    std::uint64_t bytes = 0;
    for (; !stretches.empty(); stretches = stretches.subspan(1)) {
        const JournalIndex::Stretch& stretch = stretches.front();
        bytes += stretch.length;
        const bool fits = slices.empty() || (bytes <= bytes_max && slices.size() < count_max);
        if (!stretch.is_exact() || !begins_wanted(stretches, read) || !fits) break;
        slices.push_back(stretch.slice());
    }
    return slices;
}

}  // namespace

/// Collects the messages of one read.
class JournalReader::Finds {
public:
    struct Found {
        StoredMessage message;
        /// It is not 0 if the content is in pieces that have not been read yet.
        std::uint64_t body_id = 0;
        std::uint64_t content_bytes = 0;
    };

    explicit Finds(const JournalIndex& index) : index_(index) {}

    /// Adds the requested messages among the entries. keep(ByteView) makes a content SharedBytes.
    template <class Keep>
    Result<void> add(const ColdRead& read, RecordReader reader, Keep keep) {
        return for_each_entry(reader, [&](const RecordEntry& entry) -> Result<void> {
            const auto* const message = std::get_if<MessageEntry>(&entry);
            if (message == nullptr) return {};
            // Recovery did not keep this message, so its pieces may have been deleted.
            if (message->body_id != 0 && !index_.knows_body(message->body_id)) return {};
            for (const Target& target : message->targets) {
                if (target.queue != read.queue || !read.wants(target.seq, message->header.priority))
                    continue;
                all.push_back(
                    {{target.seq, message->header, keep(message->content)},
                     message->body_id,
                     message->content_bytes});
                bytes += message->content_bytes + reader.entry_end() - reader.entry_begin() -
                         message->content.size();
                useful_bytes += kEntryBytes + message->content.size();
            }
            return {};
        });
    }

    std::vector<Found> all;
    /// This counts the messages' entries, and the contents that are in pieces.
    std::uint64_t bytes = 0;
    /// The search has read `read_bytes`, and `useful_bytes` would have sufficed.
    std::uint64_t read_bytes = 0;
    std::uint64_t useful_bytes = 0;

private:
    const JournalIndex& index_;
};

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
    return from.commits(after, last, [&](const PlacedCommit& commit) -> Result<void> {
        OutlineBuilder builder(commit);
        RecordReader reader(commit.own);
        LVT_TRY(for_each_entry(reader, [&](RecordEntry& entry) -> Result<void> {
            if (auto* const message = std::get_if<MessageEntry>(&entry)) {
                LVT_TRY(show(from, commit.lsn, *message, visitor));
                builder.add(*message, reader);
            } else if (const auto* const piece = std::get_if<PieceEntry>(&entry)) {
                // A message of this commit may need the piece, or make the index forget it.
                index_.add(builder.place(*piece, reader));
            }
            return {};
        }));
        index_.add(builder.take());
        return {};
    });
}

Result<void> JournalReader::follow(const Sources& from, Lsn last) {
    if (last <= last_) return {};
    const Lsn after = std::exchange(last_, last);
    return from.commits(after, last, [&](const PlacedCommit& commit) -> Result<void> {
        LVT_TRY_ASSIGN(const CommitOutline& outline, outline_of(commit));
        index_.add(outline);
        return {};
    });
}

Result<void> JournalReader::follow(const Sources& from, const CommitOutline& last) {
    if (last.lsn <= last_) return {};
    LVT_TRY(follow(from, lsn_before(last.lsn)));
    last_ = last.lsn;
    index_.add(last);
    return {};
}

Result<void> JournalReader::show(
    const Sources& from, Lsn lsn, MessageEntry& entry, RecoveryVisitor& visitor) {
    SharedBytes first;
    if (entry.body_id != 0) {
        LVT_TRY_ASSIGN(auto&& piece, read_piece(from, entry.body_id, 0));
        if (piece) first = std::move(*piece);
        entry.content = first;
    }
    LVT_TRY(visitor.on_message(lsn, entry));
    if (entry.targets.empty() && entry.body_id != 0) index_.forget_body(entry.body_id);
    return {};
}

Result<ColdBatch> JournalReader::read(
    const Sources& from, const ColdRead& read, const NewestLive& live) {
    ColdBatch batch{read.queue, read.from, {}, read.to};
    Finds finds(index_);
    LVT_TRY(find_all(from, read, finds, batch.covered));
    wasted_bytes_ += finds.read_bytes - std::min(finds.read_bytes, finds.useful_bytes);
    batch.messages.reserve(finds.all.size());
    std::uint64_t bytes = 0;
    Seq previous = 0;
    for (Finds::Found& one : finds.all) {
        const Seq seq = one.message.seq;
        if (seq >= batch.covered) break;
        if (seq == std::exchange(previous, seq)) continue;
        if (bytes >= read.bytes_max && !batch.messages.empty()) {
            batch.covered = seq;
            break;
        }
        if (one.body_id != 0) {
            LVT_TRY_ASSIGN(auto&& content, read_content(from, one.body_id, one.content_bytes));
            if (!content && live()->is_dead({read.queue, seq})) continue;
            one.message.content = std::move(content).value_or(Bytes());
        }
        bytes += one.content_bytes;
        batch.messages.push_back(std::move(one.message));
    }
    return batch;
}

/// Finds about the requested amount, sorted by seq, with nothing missing below `covered`. The
/// result may have unwanted messages and duplicates.
Result<void> JournalReader::find_all(
    const Sources& from, const ColdRead& read, Finds& finds, Seq& covered) {
    const SliceVisitor add_slice = [&](const SharedBytes& entries) {
        finds.read_bytes += entries.size();
        const auto share = [&](ByteView content) {
            return read.leaves_out() ? SharedBytes::copy_of(content) : entries.share(content);
        };
        return finds.add(read, RecordReader::of_entries(entries), share);
    };
    std::uint64_t largest = 0;
    std::span<const JournalIndex::Stretch> rest = index_.stretches(read.queue, read.from);
    while (!rest.empty() && rest.front().first < read.to) {
        if (!begins_wanted(rest, read)) {
            rest = rest.subspan(1);
            continue;
        }
        const JournalIndex::Stretch& next = rest.front();
        const std::uint64_t before = finds.bytes;
        // What read() cuts off a stretch is read again, so a batch ends with a whole one if it can.
        if (before != 0 && before + (next.is_exact() ? next.length : largest) > read.bytes_max) {
            covered = next.first;
            break;
        }
        if (next.is_exact()) {
            // The steps start small, because a small slice may refer to a large content in pieces.
            const std::vector<JournalSlice> slices =
                take_slices(rest, read, read.bytes_max - before, finds.all.size());
            LVT_TRY(from.slices(slices, add_slice));
        } else {
            LVT_TRY(find_in_commits(from, read, next.begin, next.end(), finds));
            largest = std::max(largest, finds.bytes - before);
            rest = rest.subspan(1);
        }
    }
    // A commit may have many late messages, and is read once for all of them.
    std::map<Lsn, ColdRead> late_reads;
    for (const JournalIndex::Late& late : index_.late(read.queue)) {
        if (read.next_wanted(late.seq) != late.seq || late.seq >= covered) continue;
        ColdRead& one =
            late_reads.try_emplace(late.lsn, ColdRead{read.queue, late.seq}).first->second;
        one.to = late.seq + 1;
        one.only.push_back(late.seq);
    }
    for (const auto& [lsn, range] : late_reads)
        LVT_TRY(find_in_commits(from, range, lsn, lsn, finds));
    const auto seq_of = [](const Finds::Found& one) { return one.message.seq; };
    if (!std::ranges::is_sorted(finds.all, {}, seq_of))
        std::ranges::stable_sort(finds.all, {}, seq_of);
    return {};
}

/// Adds the requested messages that are in the commits [begin, end].
Result<void> JournalReader::find_in_commits(
    const Sources& from, const ColdRead& read, Lsn begin, Lsn end, Finds& finds) {
    return from.commits(lsn_before(begin), end, [&](const PlacedCommit& commit) {
        finds.read_bytes += commit.own.size();
        return finds.add(read, RecordReader(commit.own), SharedBytes::copy_of);
    });
}

Result<std::optional<Bytes>> JournalReader::read_content(
    const Sources& from, std::uint64_t body_id, std::uint64_t bytes) const {
    Bytes content;
    content.reserve(bytes);
    for (std::uint32_t part = 0; part < pieces_of(bytes); ++part) {
        LVT_TRY_ASSIGN(const std::optional<SharedBytes>& piece, read_piece(from, body_id, part));
        if (!piece) return std::optional<Bytes>();
        content.append(*piece);
    }
    if (content.size() == bytes) return std::optional<Bytes>(std::move(content));
    return Error{
        ErrorKind::corrupt,
        "the pieces of a message's content do not have its size: body " + std::to_string(body_id)};
}

Result<std::optional<SharedBytes>> JournalReader::read_piece(
    const Sources& from, std::uint64_t body_id, std::uint32_t part) const {
    std::optional<SharedBytes> found;
    const std::optional<JournalSlice> slice = index_.find_piece(body_id, part);
    if (!slice) {
        LVT_TRY_ASSIGN(auto&& retired, from.retired_piece(body_id, part));
        if (retired) found.emplace(std::move(*retired));
        return found;
    }
    LVT_TRY(from.slices({&*slice, 1}, [&](const SharedBytes& entries) {
        RecordReader reader = RecordReader::of_entries(entries);
        return for_each_entry(reader, [&](const RecordEntry& entry) -> Result<void> {
            if (const auto* const piece = std::get_if<PieceEntry>(&entry))
                found = entries.share(piece->bytes);
            return {};
        });
    }));
    return found;
}

}  // namespace lvt::storage
