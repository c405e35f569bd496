#include "storage/rocksdb/lane_spans.h"

#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <string>

namespace lvt::storage {
namespace {

constexpr const char* kSpansProperty = "leveret.spans";
/// The properties of open tables are in memory, so a table with more lanes gets none.
constexpr std::size_t kLanesMax = 1024;

class SpanCollector final : public rocksdb::TablePropertiesCollector {
public:
    const char* Name() const override { return kSpansProperty; }

    rocksdb::Status AddUserKey(
        const rocksdb::Slice& key, const rocksdb::Slice& value, rocksdb::EntryType /*type*/,
        rocksdb::SequenceNumber /*number*/, std::uint64_t /*file_size*/) override {
        const std::optional<ParsedChunkKey> parsed = parse_chunk_key({key.data(), key.size()});
        if (!parsed || spans_.size() > kLanesMax) return rocksdb::Status::OK();
        const Result<ChunkReader> chunk =
            ChunkReader::open({value.data(), value.size()}, parsed->lane.priority);
        const Bytes lane = chunk_key(parsed->queue, parsed->lane, 0);
        LaneSpan& span = spans_.try_emplace(lane, parsed->first, parsed->first).first->second;
        span.last = std::max(span.last, chunk.has_value() ? chunk->last() : LaneSpan().last);
        return rocksdb::Status::OK();
    }

    rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
        if (spans_.size() > kLanesMax) return rocksdb::Status::OK();
        ByteWriter out((*properties)[kSpansProperty]);
        for (const auto& [lane, span] : spans_) {
            out.raw(ByteView(lane).substr(0, lane.size() - sizeof(Seq)));
            out.u64(span.first);
            out.u64(span.last);
        }
        return rocksdb::Status::OK();
    }

    rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }

private:
    std::map<Bytes, LaneSpan> spans_;
};

class SpanCollectorFactory final : public rocksdb::TablePropertiesCollectorFactory {
public:
    const char* Name() const override { return kSpansProperty; }
    rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(
        Context /*context*/) override {
        return std::make_unique<SpanCollector>().release();
    }
};

}  // namespace

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> make_span_collector() {
    return std::make_shared<SpanCollectorFactory>();
}

std::optional<LaneSpan> find_span(const rocksdb::TableProperties& table, ByteView lane_key) {
    static const std::string name = kSpansProperty;
    const auto property = table.user_collected_properties.find(name);
    if (property == table.user_collected_properties.end()) return LaneSpan();
    const ByteView spans = property->second;
    const ByteView lane = lane_key.substr(0, lane_key.size() - sizeof(Seq));
    const std::size_t span_bytes = lane.size() + 2 * sizeof(Seq);
    const auto span_at = [&](std::size_t index) { return spans.substr(index * span_bytes); };
    const auto all = std::views::iota(std::size_t{0}, spans.size() / span_bytes);
    const auto found = std::ranges::lower_bound(all, lane, {}, span_at);
    if (found == all.end() || !span_at(*found).starts_with(lane)) return std::nullopt;
    ByteReader in(span_at(*found).substr(lane.size()));
    return LaneSpan{in.u64(), in.u64()};
}

}  // namespace lvt::storage
