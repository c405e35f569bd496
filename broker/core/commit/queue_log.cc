#include "broker/core/commit/queue_log.h"

#include "broker/core/message/message_codec.h"
#include "protocol/base/assert.h"

#include <type_traits>

namespace lvt::broker {

Result<void> QueueLogReader::read(
    const storage::RecordEntry& entry, std::vector<QueueLogEntry>& out) {
    return std::visit(
        [&](const auto& one) -> Result<void> {
            using Entry = std::remove_cvref_t<decltype(one)>;
            if constexpr (std::is_same_v<Entry, storage::MessageEntry>)
                return read(one, out);
            else if constexpr (std::is_same_v<Entry, storage::PieceEntry>)
                return read(one);
            else if constexpr (std::is_constructible_v<QueueLogEntry, const Entry&>)
                out.emplace_back(one);
            return {};
        },
        entry);
}

Result<std::vector<QueueLogEntry>> QueueLogReader::read_all(ByteView payload) {
    std::vector<QueueLogEntry> out;
    LVT_TRY(storage::for_each_entry(payload, [&](const storage::RecordEntry& one) {
        return read(one, out);
    }));
    return out;
}

Result<QueueLogReader::Head> QueueLogReader::read_head(ByteView first) {
    LVT_TRY_ASSIGN(const StoredSizes& sizes, measure_message(first, first.size()));
    return Head{sizes.head_bytes, sizes.expires};
}

Result<void> QueueLogReader::read(const storage::PieceEntry& piece) {
    ++pieces_;
    if (piece.part != 0) return {};
    LVT_TRY_ASSIGN(const Head& head, read_head(piece.bytes));
    heads_[piece.body_id] = head;
    return {};
}

Result<void> QueueLogReader::read(
    const storage::MessageEntry& message, std::vector<QueueLogEntry>& out) {
    Result<Head> head = Head{};
    if (message.body_id == 0) {
        head = read_head(message.content);
        if (head.has_error()) return head.error();
    } else if (const auto found = heads_.extract(message.body_id)) {
        head = found.mapped();
    }
    if (head->bytes > message.content_bytes)
        return Error{ErrorKind::corrupt, "stored message cut off"};
    const std::uint64_t body_bytes = message.content_bytes - head->bytes;
    for (const storage::Target& target : message.targets) {
        auto* const last = out.empty() ? nullptr : std::get_if<MessagesEntry>(&out.back());
        if (last && last->queue == target.queue && last->run.end() == target.seq) {
            ++last->run.count;
            last->body_bytes += body_bytes;
            last->expires |= head->expires;
        } else {
            out.emplace_back(
                MessagesEntry{target.queue, {target.seq, 1}, body_bytes, head->expires});
        }
    }
    return {};
}

namespace {

struct QueueLogEntryWriter {
    storage::RecordWriter& record;

    void operator()(const MessagesEntry&) const { ASSERT(false); }
    void operator()(const storage::SettledEntry& one) const { record.settled(one.queue, one.runs); }
    void operator()(const storage::FloorEntry& one) const { record.floor(one.queue, one.floor); }
    void operator()(const storage::CountsEntry& one) const {
        record.counts(one.queue, one.seq, one.delivery_count, one.return_count);
    }
    void operator()(const storage::DeliveringEntry& one) const { record.delivering(one.queue); }
    void operator()(const storage::DeliveredAtStopEntry& one) const {
        record.delivered_at_stop(one.queue, one.runs);
    }
};

}  // namespace

void write(storage::RecordWriter& record, const QueueLogEntry& entry) {
    std::visit(QueueLogEntryWriter{record}, entry);
}

void write_state(storage::RecordWriter& out, const storage::QueueState& state) {
    if (state.floor > 1) out.floor(state.queue, state.floor);
    if (!state.settled.empty()) out.settled(state.queue, state.settled);
    for (const storage::QueueState::Counts& counts : state.counts)
        out.counts(state.queue, counts.seq, counts.delivery_count, counts.return_count);
    if (state.delivering)
        out.delivering(state.queue);
    else
        out.delivered_at_stop(state.queue, state.delivered);
}

}  // namespace lvt::broker
