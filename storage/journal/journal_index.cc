#include "storage/journal/journal_index.h"

#include <algorithm>
#include <ranges>
#include <utility>

namespace lvt::storage {

void JournalIndex::add(const CommitOutline& commit) {
    for (const PiecePlace& piece : commit.pieces) add(piece);
    std::uint64_t offset = 0;
    for (const MessageRun& run : commit.runs)
        add(run, std::exchange(offset, run.slice.offset) == run.slice.offset);
    position_ += commit.bytes;
}

void JournalIndex::add(const MessageRun& run, bool is_repeat) {
    if (run.body_id != 0) {
        Body& body = bodies_[run.body_id];
        body.message = run.slice.lsn;
        body.target = {run.queue, run.seqs.first};
    }
    Queue& queue = queues_[run.queue];
    Seq seq = run.seqs.first;
    for (; seq != run.seqs.end() && seq <= queue.high; ++seq) {
        const auto at = std::ranges::upper_bound(queue.late, seq, {}, &Late::seq);
        queue.late.insert(at, {seq, run.slice.lsn});
    }
    if (seq == run.seqs.end()) return;
    queue.high = run.seqs.end() - 1;
    add_stretch(queue, {.first = seq, .begin = run.slice.lsn, .is_repeat = is_repeat}, run.slice);
}

void JournalIndex::add_stretch(Queue& queue, Stretch stretch, const JournalSlice& slice) {
    if (slice.bytes != 0 && memory_bytes() < budget_bytes_ &&
        std::in_range<std::uint32_t>(slice.offset)) {
        stretch.offset = static_cast<std::uint32_t>(slice.offset);
        stretch.length = slice.bytes;
        stretch.crc_before = slice.crc_before;
        stretch.crc_after = slice.crc_after;
    } else if (!queue.stretches.empty() && position_ - queue.position < kStretchBytes) {
        if (Stretch& last = queue.stretches.back(); !last.is_exact()) {
            last.length = static_cast<std::uint32_t>(slice.lsn.value() - last.begin.value());
            return;
        }
    }
    queue.stretches.push_back(stretch);
    queue.position = position_;
    ++stretches_;
}

void JournalIndex::forget(Lsn last) {
    const Lsn next{last.value() + 1};
    for (auto at = queues_.begin(); at != queues_.end();) {
        Queue& queue = at->second;
        stretches_ -=
            std::erase_if(queue.stretches, [&](const Stretch& one) { return one.end() <= last; });
        if (queue.stretches.size() < queue.stretches.capacity() / 2)
            queue.stretches.shrink_to_fit();
        std::erase_if(queue.late, [&](const Late& late) { return late.lsn <= last; });
        if (!queue.stretches.empty() && queue.stretches.front().begin < next) {
            Stretch& cut = queue.stretches.front();
            cut.length = static_cast<std::uint32_t>(cut.end().value() - next.value());
            cut.begin = next;
        }
        at = queue.stretches.empty() && queue.late.empty() ? queues_.erase(at) : std::next(at);
    }
    std::erase_if(bodies_, [&](const auto& entry) {
        const auto& [pieces, message, target] = entry.second;
        const auto gone = [&](const auto& piece) { return piece.second.lsn <= last; };
        return message <= last && std::all_of(pieces.begin(), pieces.end(), gone);
    });
    forgotten_ = last;
}

std::uint64_t JournalIndex::live_bytes(const LiveIndex& live) const {
    std::uint64_t bytes = 0;
    for (const auto& [uid, queue] : queues_) {
        Seq end = queue.high + 1;
        for (const Stretch& one : queue.stretches | std::views::reverse) {
            const SeqRun run{one.first, std::exchange(end, one.first) - one.first};
            if (one.is_exact() && !one.is_repeat && live.all_live({uid, run})) bytes += one.length;
        }
    }
    for (const auto& [id, body] : bodies_) {
        if (!live.is_live(body.target)) continue;
        for (const auto& [part, slice] : body.pieces)
            if (slice.lsn > forgotten_) bytes += slice.bytes;
    }
    return bytes;
}

std::optional<Seq> JournalIndex::first(QueueUid queue) const {
    const auto found = queues_.find(queue);
    if (found == queues_.end()) return std::nullopt;
    const auto& [stretches, late, high, position] = found->second;
    if (stretches.empty()) return late.front().seq;
    if (late.empty()) return stretches.front().first;
    return std::min(stretches.front().first, late.front().seq);
}

std::span<const JournalIndex::Stretch> JournalIndex::stretches(QueueUid queue, Seq from) const {
    const auto found = queues_.find(queue);
    if (found == queues_.end()) return {};
    const std::vector<Stretch>& all = found->second.stretches;
    auto at = std::upper_bound(all.begin(), all.end(), from, [](Seq seq, const Stretch& stretch) {
        return seq < stretch.first;
    });
    if (at != all.begin()) --at;
    return {at, all.end()};
}

std::span<const JournalIndex::Late> JournalIndex::late(QueueUid queue) const {
    const auto found = queues_.find(queue);
    if (found == queues_.end()) return {};
    return found->second.late;
}

std::optional<JournalSlice> JournalIndex::find_piece(
    std::uint64_t body_id, std::uint32_t part) const {
    const auto body = bodies_.find(body_id);
    if (body == bodies_.end()) return std::nullopt;
    const auto piece = body->second.pieces.find(part);
    if (piece == body->second.pieces.end() || piece->second.lsn <= forgotten_) return std::nullopt;
    return piece->second;
}

}  // namespace lvt::storage
