// The payload of one commit: entries that say what happened, in order. docs/internals/disk-format.md draws the bytes.
#pragma once

#include "protocol/base/byte_reader.h"
#include "protocol/base/result.h"
#include "storage/spread.h"
#include "storage/types.h"

#include <optional>
#include <span>
#include <utility>
#include <variant>

namespace lvt::storage {

/// Bodies are cut into pieces of this size where a message's content is larger.
inline constexpr std::size_t kPieceBytes = 256 * 1024;

/// How many pieces a content of this size has.
inline std::uint32_t pieces_of(std::uint64_t content_bytes) {
    return static_cast<std::uint32_t>((content_bytes + kPieceBytes - 1) / kPieceBytes);
}

/// Builds the payload of one commit. Reusable: take() leaves it empty, capacity kept.
class RecordWriter {
public:
    RecordWriter();

    /// A message whose whole content (head + tail, joined by the store) is at most kPieceBytes. Given as two views so that
    /// the caller need not join them.
    void message(
        std::span<const Target> targets, const MessageHeader& header, ByteView head, ByteView tail);

    /// A message whose content was written before, as pieces of `body_id`. Visible only now.
    void message_in_pieces(
        std::span<const Target> targets, const MessageHeader& header, std::uint64_t body_id,
        std::uint64_t content_bytes);
    /// One piece of a large content; parts count from 0, in order, each kPieceBytes but the last. `targets` as in the message
    /// that will refer to it: they tell when the piece may be forgotten. `body_id` is the lsn-unique choice of the caller.
    /// Given as two views, as above.
    void piece(
        std::span<const Target> targets, std::uint64_t body_id, std::uint32_t part, ByteView head,
        ByteView tail = {});
    /// The same, but the tail stays where it is: for take_spread().
    void lend_piece(
        std::span<const Target> targets, std::uint64_t body_id, std::uint32_t part, ByteView head,
        ByteView tail);

    /// These messages of the queue are done with: acked, dropped, expired or moved.
    void settled(QueueUid queue, std::span<const SeqRun> runs);
    /// Purge or delete: everything below `floor` is settled.
    void floor(QueueUid queue, Seq floor);
    void counts(QueueUid queue, Seq seq, std::uint32_t delivery_count, std::uint32_t return_count);
    /// From here on messages of the queue may be handed out: after a crash all of them count as delivered once.
    void delivering(QueueUid queue);
    /// After a clean stop: exactly these were handed out before; the mark of delivering() is lifted.
    void delivered_at_stop(QueueUid queue, std::span<const SeqRun> runs);
    /// A metadata command, opaque, with its place in the sequence of all metadata commands.
    void metadata(std::uint64_t version, ByteView command);
    /// What a replicated group (cluster/raft) keeps, opaque.
    void group(std::uint64_t group, ByteView record);
    /// The same, but large parts of the record stay where they are: for take_spread().
    void lend_group(std::uint64_t group, const Spread& record);

    /// What another one holds, behind what is here.
    void append(const RecordWriter& more);
    /// All of a payload that was taken elsewhere.
    void append(ByteView payload);

    bool empty() const { return entries_ == 0; }
    std::size_t size() const { return bytes_.size(); }
    std::size_t entries() const { return entries_; }
    /// Memory for so many octets in all.
    void reserve(std::size_t size) { bytes_.reserve(size); }
    /// The finished payload, and a fresh start.
    Bytes take();
    /// The same where something was lent. `lender` keeps it.
    Spread take_spread(std::shared_ptr<const void> lender);

private:
    void begin_piece(
        std::span<const Target> targets, std::uint64_t body_id, std::uint32_t part,
        std::size_t size);

    Bytes bytes_;
    std::vector<Lent> lent_;
    std::size_t entries_ = 0;
};

struct MessageEntry {
    std::vector<Target> targets;
    MessageHeader header;
    ByteView content;           // empty where it is in pieces
    std::uint64_t body_id = 0;  // not 0 where it is in pieces
    std::uint64_t content_bytes = 0;
};
struct PieceEntry {
    std::vector<Target> targets;
    std::uint64_t body_id = 0;
    std::uint32_t part = 0;
    ByteView bytes;
};
struct SettledEntry {
    QueueUid queue;
    std::vector<SeqRun> runs;
};
struct FloorEntry {
    QueueUid queue;
    Seq floor = 0;
};
struct CountsEntry {
    QueueUid queue;
    Seq seq = 0;
    std::uint32_t delivery_count = 0;
    std::uint32_t return_count = 0;
};
struct DeliveringEntry {
    QueueUid queue;
};
struct DeliveredAtStopEntry {
    QueueUid queue;
    std::vector<SeqRun> runs;
};
struct MetadataEntry {
    std::uint64_t version = 0;
    ByteView command;
};
struct GroupEntry {
    std::uint64_t group = 0;
    ByteView record;
};

/// Views in it are valid as long as the payload.
using RecordEntry = std::variant<
    MessageEntry, PieceEntry, SettledEntry, FloorEntry, CountsEntry, DeliveringEntry,
    DeliveredAtStopEntry, MetadataEntry, GroupEntry>;

/// Walks over the entries of a payload.
class RecordReader {
public:
    /// If the payload has `lent` parts (see Spread), the bytes of its pieces and groups lack them.
    explicit RecordReader(ByteView payload, std::span<const Lent> lent = {});
    /// Reads whole entries from the middle of a payload.
    static RecordReader of_entries(ByteView entries);

    /// Into `entry`, whose memory is used again. False at the end; corrupt or unsupported where the bytes make no sense.
    Result<bool> next(RecordEntry& entry);
    /// The last entry has the bytes [entry_begin(), entry_end()), counting lent ones.
    std::size_t entry_begin() const { return entry_begin_; }
    std::size_t entry_end() const { return own_bytes_ - rest_.size() + lent_bytes_; }

private:
    /// Reads a string that may have lent parts, and returns its other bytes.
    ByteView read_own_part(ByteReader& in);

    ByteView rest_;
    std::size_t own_bytes_;
    /// These lent parts are still ahead, and `lent_bytes_` counts the others.
    std::span<const Lent> lent_;
    std::size_t lent_bytes_ = 0;
    std::size_t entry_begin_ = 0;
    bool started_ = false;
};

/// Calls `visit(RecordEntry&)`, which answers Result<void>, for each entry in order; ends with the first error.
template <class Visit>
Result<void> for_each_entry(RecordReader& reader, Visit visit) {
    RecordEntry entry;
    for (;;) {
        LVT_TRY_ASSIGN(const bool found, reader.next(entry));
        if (!found) return {};
        LVT_TRY(visit(entry));
    }
}

template <class Visit>
Result<void> for_each_entry(ByteView payload, Visit visit) {
    RecordReader reader(payload);
    return for_each_entry(reader, std::move(visit));
}

/// Returns a payload with the entries for which `keeps(const RecordEntry&)` returns true, or an
/// empty string if there are none.
template <class Keeps>
Result<Bytes> filter_entries(ByteView payload, Keeps keeps) {
    Bytes kept;
    RecordReader reader(payload);
    LVT_TRY(for_each_entry(reader, [&](const RecordEntry& entry) -> Result<void> {
        if (!keeps(entry)) return {};
        // The first byte is the payload's version.
        if (kept.empty()) kept = payload.substr(0, 1);
        kept += payload.substr(reader.entry_begin(), reader.entry_end() - reader.entry_begin());
        return {};
    }));
    return kept;
}

/// Returns the part of a commit that belongs to replicated groups, as filter_entries() does.
inline Result<Bytes> group_entries_of(ByteView payload) {
    return filter_entries(
        payload, [](const RecordEntry& one) { return std::holds_alternative<GroupEntry>(one); });
}

}  // namespace lvt::storage
