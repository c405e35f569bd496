// A journal whose only segment holds arbitrary bytes, one that continues a good one, and one of several that may lose what it cannot read:
// it opens or is refused, and what it replays can be replayed again.
#include "protocol/base/assert.h"
#include "storage/journal/segment_log.h"
#include "tests/storage/faulty_fs.h"

namespace {

using namespace lvt::storage;

const Path kDir = "/journal";

lvt::Result<Lsn> replay(FaultyFs& fs) {
    SegmentLog log(fs, {kDir, 1 << 16, 1 << 20, {}});
    std::uint64_t expected = 1;
    return log.open(Lsn{0}, [&](Lsn lsn, lvt::ByteView) -> lvt::Result<void> {
        ASSERT(lsn.value() == expected++);
        return {};
    });
}

void put(FaultyFs& fs, const char* name, lvt::ByteView bytes) {
    const auto file = fs.open(kDir / name, OpenMode::create);
    ASSERT((*file)->write(0, bytes).has_value());
}

void replay_twice(FaultyFs& fs, Lsn least) {
    const lvt::Result<Lsn> first = replay(fs);
    if (first.has_error()) return;
    ASSERT(*first >= least);
    ASSERT(*replay(fs) == *first);
}

/// A good segment, the input with and without a good header, and a good one behind; all of it may be lost.
void repair(lvt::ByteView bytes) {
    FaultyFs fs;
    ASSERT(fs.make_directory(kDir).has_value());
    const auto good = [](std::uint32_t generation, Lsn lsn) {
        char header[kRecordHeaderBytes];
        store_record_header(header, {.generation = generation, .lsn = lsn}, "a commit");
        return encode_segment_header({generation, lsn})
            .append(header, sizeof header)
            .append("a commit");
    };
    const std::size_t half = bytes.size() / 2;
    put(fs, "segment-1", good(1, Lsn{1}).append(bytes.substr(0, half)));
    put(fs, "segment-2", lvt::Bytes(kSegmentHeaderBytes, '\0').append(bytes.substr(half)));
    put(fs, "segment-3", good(5, Lsn{9}));
    put(fs, "without-1-1000", {});
    replay_twice(fs, Lsn{0});
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const unsigned char* data, std::size_t size) {
    const lvt::ByteView bytes(reinterpret_cast<const char*>(data), size);
    {
        FaultyFs fs;
        ASSERT(fs.make_directory(kDir).has_value());
        put(fs, "segment-1", bytes);
        (void)replay(fs);
    }
    FaultyFs fs;
    ASSERT(fs.make_directory(kDir).has_value());
    // A good header and a good record, then the input as records.
    lvt::Bytes segment = encode_segment_header({1, Lsn{1}});
    char header[kRecordHeaderBytes];
    store_record_header(header, {.generation = 1, .lsn = Lsn{1}}, "a commit");
    segment.append(header, sizeof header).append("a commit").append(bytes);
    put(fs, "segment-1", segment);
    replay_twice(fs, Lsn{1});
    repair(bytes);
    return 0;
}
