#include "storage/journal/commit_outline.h"

#include <algorithm>

namespace lvt::storage {
namespace {

bool is_next_in_run(const Target& target, const MessageRun& run) {
    return target.queue == run.queue && target.seq == run.seqs.end() && run.body_id == 0;
}

}  // namespace

OutlineBuilder::OutlineBuilder(const PlacedCommit& commit, std::optional<std::uint32_t> crc)
    : commit_(commit), outline_{.lsn = commit.lsn, .crc = crc} {
    for_each_part(commit.own, commit.lent, [&](ByteView part) { outline_.bytes += part.size(); });
}

void OutlineBuilder::add(const MessageEntry& message, const RecordReader& reader) {
    if (continues_runs(message, reader)) {
        for (MessageRun& run : std::span(outline_.runs).subspan(open_)) ++run.seqs.count;
    } else if (outline_.runs.size() >= kExactRunsMax) {
        close_runs();
        for (const Target& target : message.targets) add_without_slice(target, message.body_id);
    } else {
        close_runs();
        begin_ = reader.entry_begin();
        for (const Target& target : message.targets)
            outline_.runs.push_back({target.queue, {target.seq, 1}, {}, message.body_id});
    }
    end_ = reader.entry_end();
}

PiecePlace OutlineBuilder::place(const PieceEntry& piece, const RecordReader& reader) {
    close_runs();
    return {piece.body_id, piece.part, cut_slice(reader.entry_begin(), reader.entry_end())};
}

CommitOutline OutlineBuilder::take() {
    close_runs();
    if (outline_.crc) outline_.crc = commit_.checksum(*outline_.crc, summed_);
    return std::move(outline_);
}

bool OutlineBuilder::continues_runs(const MessageEntry& message, const RecordReader& reader) const {
    const std::size_t bytes_max =
        std::max(kRunBytesMax, message.targets.size() * kRunBytesPerQueue);
    return message.body_id == 0 && reader.entry_begin() == end_ &&
           reader.entry_end() - begin_ <= bytes_max &&
           std::ranges::equal(
               message.targets, std::span(outline_.runs).subspan(open_), is_next_in_run);
}

void OutlineBuilder::close_runs() {
    if (open_ == outline_.runs.size()) return;
    const JournalSlice shared = cut_slice(begin_, end_);
    for (; open_ < outline_.runs.size(); ++open_) outline_.runs[open_].slice = shared;
}

void OutlineBuilder::add_without_slice(const Target& target, std::uint64_t body_id) {
    std::size_t& last = last_inexact_[target.queue];
    if (last != 0 && body_id == 0 && is_next_in_run(target, outline_.runs[last])) {
        ++outline_.runs[last].seqs.count;
        return;
    }
    last = open_++;
    outline_.runs.push_back({target.queue, {target.seq, 1}, {commit_.lsn}, body_id});
}

JournalSlice OutlineBuilder::cut_slice(std::size_t begin, std::size_t end) {
    const std::uint32_t before = outline_.crc ? commit_.checksum(*outline_.crc, summed_, begin) : 0;
    const std::uint32_t after = commit_.checksum(before, begin, end);
    if (outline_.crc) outline_.crc = after;
    summed_ = end;
    const auto bytes = static_cast<std::uint32_t>(end - begin);
    return {commit_.lsn, commit_.offset + begin, bytes, before, after};
}

Result<CommitOutline> outline_of(const PlacedCommit& commit, std::optional<std::uint32_t> crc) {
    OutlineBuilder builder(commit, crc);
    RecordReader reader(commit.own, commit.lent);
    LVT_TRY(for_each_entry(reader, [&](const RecordEntry& entry) -> Result<void> {
        if (const auto* const message = std::get_if<MessageEntry>(&entry))
            builder.add(*message, reader);
        else if (const auto* const piece = std::get_if<PieceEntry>(&entry))
            builder.add(*piece, reader);
        return {};
    }));
    return builder.take();
}

}  // namespace lvt::storage
