// A commit's payload from arbitrary bytes: walked to its end without a read beyond it; what is read is within the payload.
#include "protocol/base/assert.h"
#include "storage/journal/commit_outline.h"
#include "storage/record.h"
#include "storage/rocksdb/chunk.h"
#include "storage/rocksdb/state_codec.h"

extern "C" int LLVMFuzzerTestOneInput(const unsigned char* data, std::size_t size) {
    using namespace lvt::storage;
    const lvt::ByteView bytes(reinterpret_cast<const char*>(data), size);
    const auto within = [&](lvt::ByteView view) {
        ASSERT(
            view.empty() ||
            (view.data() >= bytes.data() && view.data() + view.size() <= bytes.data() + size));
    };
    (void)for_each_entry(bytes, [&](const RecordEntry& entry) -> lvt::Result<void> {
        if (const auto* message = std::get_if<MessageEntry>(&entry)) within(message->content);
        if (const auto* piece = std::get_if<PieceEntry>(&entry)) within(piece->bytes);
        if (const auto* metadata = std::get_if<MetadataEntry>(&entry)) within(metadata->command);
        return {};
    });
    // The slice of a run consists of its messages.
    if (const auto outline = outline_of({Lsn{1}, 0, bytes}, 7); outline.has_value()) {
        ASSERT(outline->crc == crc32c(7, bytes));
        for (const MessageRun& run : outline->runs) {
            const lvt::ByteView entries = bytes.substr(run.slice.offset, run.slice.bytes);
            ASSERT(crc32c(run.slice.crc_before, entries) == run.slice.crc_after);
            auto reader = RecordReader::of_entries(entries);
            std::uint64_t count = 0;
            for (RecordEntry entry; reader.next(entry).value(); ++count)
                ASSERT(std::holds_alternative<MessageEntry>(entry));
            ASSERT(entries.empty() || count == run.seqs.count);
        }
    }
    // The same bytes as what RocksDB might hold.
    lvt::Result<ChunkReader> chunk = ChunkReader::open(bytes, 0);
    while (chunk.has_value()) {
        const auto message = chunk->next();
        if (message.has_error() || !message->has_value()) break;
        within((*message)->content);
    }
    if (const auto part = decode_body_part(bytes); part.has_value()) within(part->bytes);
    const auto queue = decode_stored_queue(QueueUid{1}, bytes);
    if (queue.has_value())
        ASSERT(decode_stored_queue(QueueUid{1}, encode_stored_queue(*queue)).has_value());
    return 0;
}
