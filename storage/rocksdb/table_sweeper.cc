#include "storage/rocksdb/table_sweeper.h"

#include "protocol/base/byte_reader.h"
#include "protocol/base/byte_writer.h"
#include "protocol/base/random.h"
#include "storage/rocksdb/chunk.h"
#include "storage/store_options.h"

#include <rocksdb/sst_file_reader.h>

#include <algorithm>
#include <filesystem>
#include <span>
#include <utility>

namespace lvt::storage {
namespace {

using TableSample = TableSweeper::Sample;

constexpr const char* kSamplesProperty = "leveret.samples";
constexpr std::uint8_t kSamplesVersion = 1;
/// A table that is not tiny has between half this number of samples and this number.
constexpr std::size_t kTableSamplesMax = 64;
constexpr std::uint64_t kFirstStratumBytes = 16 << 10;
/// A table is due if one sample in this many is dead.
constexpr std::size_t kDeadSampleShare = 4;
/// Above this number of tables in level 0, small ones are merged.
constexpr std::size_t kLevel0TablesMax = 8;
constexpr std::size_t kMergedTables = 4;

/// Returns the message that is likely to be settled last, or an unknown one if the entry does not
/// decode.
Target first_witness(LiveFilterFactory::Of of, ByteView key, ByteView value) {
    if (of == LiveFilterFactory::Of::bodies) {
        const Result<BodyPart> part = decode_body_part(value);
        return part.has_error() || part->targets.empty() ? Target{} : part->targets.back();
    }
    const std::optional<ParsedChunkKey> parsed = parse_chunk_key(key);
    if (!parsed) return {};
    const Result<ChunkReader> chunk = ChunkReader::open(value, parsed->lane.priority);
    return chunk.has_error() ? Target{} : Target{parsed->queue, chunk->last()};
}

/// Divides a table into strata of equal size on disk, and takes one entry from each. The position
/// within a stratum is random, because entries of several queues can alternate regularly.
class TableSampler final : public rocksdb::TablePropertiesCollector {
public:
    explicit TableSampler(LiveFilterFactory::Of of) : of_(of) {}

    const char* Name() const override { return kSamplesProperty; }

    /// `file_size` is the size of the blocks before this entry's block.
    rocksdb::Status AddUserKey(
        const rocksdb::Slice& key, const rocksdb::Slice& value, rocksdb::EntryType,
        rocksdb::SequenceNumber, std::uint64_t file_size) override {
        while (next_position_ < file_size) take_previous();
        previous_.key.assign(key.data(), key.size());
        previous_.witness = first_witness(of_, previous_.key, {value.data(), value.size()});
        return rocksdb::Status::OK();
    }

    rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
        // The size of the last block is not reported, and it may be the only one.
        if (!previous_.key.empty()) samples_.push_back(previous_);
        Bytes encoded;
        ByteWriter out(encoded);
        out.u8(kSamplesVersion);
        for (const TableSample& sample : samples_) {
            out.long_string(sample.key);
            out.u64(sample.witness.queue.value());
            out.u64(sample.witness.seq);
        }
        properties->emplace(kSamplesProperty, std::move(encoded));
        return rocksdb::Status::OK();
    }

    rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }

private:
    void take_previous() {
        samples_.push_back(previous_);
        if (samples_.size() == kTableSamplesMax) {
            // Neighbouring strata are merged, and one of their two samples remains.
            for (std::size_t i = 0; i < kTableSamplesMax / 2; ++i)
                std::swap(samples_[i], samples_[2 * i + random_.next() % 2]);
            samples_.resize(kTableSamplesMax / 2);
            stratum_bytes_ *= 2;
        }
        next_position_ = samples_.size() * stratum_bytes_ + random_.next() % stratum_bytes_;
    }

    LiveFilterFactory::Of of_;
    SeededRandom random_{1};
    std::uint64_t stratum_bytes_ = kFirstStratumBytes;
    std::uint64_t next_position_ = kFirstStratumBytes / 2;
    TableSample previous_;
    std::vector<TableSample> samples_;
};

class TableSamplerFactory final : public rocksdb::TablePropertiesCollectorFactory {
public:
    explicit TableSamplerFactory(LiveFilterFactory::Of of) : of_(of) {}

    const char* Name() const override { return kSamplesProperty; }
    rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context) override {
        return std::make_unique<TableSampler>(of_).release();
    }

private:
    LiveFilterFactory::Of of_;
};

/// Returns no samples if the property is missing or has another version.
std::vector<TableSample> decode_samples(const rocksdb::UserCollectedProperties& properties) {
    const auto found = properties.find(kSamplesProperty);
    if (found == properties.end()) return {};
    ByteReader in(found->second);
    if (in.u8() != kSamplesVersion) return {};
    std::vector<TableSample> samples;
    while (in.ok() && !in.done()) {
        TableSample& sample = samples.emplace_back();
        sample.key = in.long_string();
        sample.witness.queue = QueueUid{in.u64()};
        sample.witness.seq = in.u64();
    }
    if (!in.ok()) samples.clear();
    return samples;
}

}  // namespace

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> make_table_sampler(
    LiveFilterFactory::Of of) {
    return std::make_shared<TableSamplerFactory>(of);
}

rocksdb::Status TableSweeper::sweep(bool is_thorough) {
    rocksdb::Status outcome;
    for (const DueTable& due : find_due_tables(is_thorough)) {
        // A rewrite that lacks space takes it from the store's reserve, so it must free as much.
        const std::uint64_t dead_bytes = due.file.size - due.live_bytes;
        if (due.live_bytes > dead_bytes && due.live_bytes - dead_bytes > free_bytes_(is_thorough))
            continue;
        std::set<Bytes> keys;
        for (const Sample& sample : tables_[due.file.file_number].samples) keys.insert(sample.key);
        filter_.set_known_keys(std::move(keys));
        rocksdb::Status status = rewrite({due.file.name}, due.file.level);
        filter_.set_known_keys({});
        if (status.ok()) continue;
        if (status.IsAborted()) {
            outcome = status;
            continue;
        }
        if (status.IsCorruption() || status.IsPathNotFound())
            tables_[due.file.file_number].is_damaged = true;
        return status;
    }
    return outcome;
}

rocksdb::Status TableSweeper::merge_small_tables(std::size_t tables_max) {
    for (auto files = find_small_tables(tables_max); !files.empty();
         files = find_small_tables(tables_max)) {
        std::vector<std::string> names;
        names.reserve(files.size());
        for (const rocksdb::SstFileMetaData& file : files) names.push_back(file.name);
        rocksdb::Status status = rewrite(names, 0);
        if (status.ok()) continue;
        for (const rocksdb::SstFileMetaData& file : files) {
            if (const auto found = tables_.find(file.file_number); found != tables_.end())
                found->second.resists_merge |= status.IsCorruption() || status.IsPathNotFound();
        }
        return status;
    }
    return {};
}

std::vector<rocksdb::SstFileMetaData> TableSweeper::find_small_tables(std::size_t tables_max) {
    rocksdb::ColumnFamilyMetaData family;
    db_.GetColumnFamilyMetaData(family_, &family);
    const std::span<const rocksdb::SstFileMetaData> files = family.levels.front().files;
    if (files.size() <= kLevel0TablesMax) return {};
    const auto is_suspect = [this](const rocksdb::SstFileMetaData& file) {
        const auto found = tables_.find(file.file_number);
        return found != tables_.end() && (found->second.is_damaged || found->second.resists_merge);
    };
    std::span<const rocksdb::SstFileMetaData> best;
    std::uint64_t least = (files.size() > tables_max ? kMergedTables : 1) * kFlushedTableBytes;
    for (std::size_t first = 0; first + kMergedTables <= files.size(); ++first) {
        const auto run = files.subspan(first, kMergedTables);
        std::uint64_t bytes = 0;
        for (const rocksdb::SstFileMetaData& file : run) bytes += file.size;
        if (bytes > least || std::ranges::any_of(run, is_suspect)) continue;
        least = bytes;
        best = run;
    }
    if (!has_ample_room_for(least)) return {};
    return {best.begin(), best.end()};
}

std::vector<TableSweeper::DueTable> TableSweeper::find_due_tables(bool is_thorough) {
    std::vector<rocksdb::LiveFileMetaData> files;
    db_.GetLiveFilesMetaData(&files);
    // The index is taken afterwards, so that it knows every queue in these tables.
    const std::shared_ptr<const LiveIndex> live = filter_.live();
    if (!live) return {};
    std::map<std::uint64_t, Table> before = std::exchange(tables_, {});
    std::vector<DueTable> due;
    for (rocksdb::LiveFileMetaData& file : files) {
        if (file.column_family_name != family_->GetName()) continue;
        const auto known = before.find(file.file_number);
        std::optional<Table> found = known == before.end() ? load(file) : std::move(known->second);
        if (!found) continue;
        Table& table = tables_[file.file_number] = std::move(*found);
        if (table.is_damaged) continue;
        for (Sample& sample : table.samples) update(sample, *live);
        const std::size_t all = table.samples.size();
        const auto dead =
            static_cast<std::size_t>(std::ranges::count_if(table.samples, &Sample::is_dead));
        const std::uint64_t live_bytes = file.size * (all - dead) / all;
        // A table of an earlier version is rewritten once, which gives it samples.
        const bool is_due = dead * kDeadSampleShare >= all || (is_thorough && dead > 0) ||
                            (table.lacks_samples && has_ample_room_for(file.size));
        if (is_due) due.push_back({live_bytes, std::move(file)});
    }
    std::ranges::sort(due, {}, &DueTable::live_bytes);
    return due;
}

std::optional<TableSweeper::Table> TableSweeper::load(const rocksdb::LiveFileMetaData& file) const {
    rocksdb::Options options;
    options.env = db_.GetEnv();
    rocksdb::SstFileReader reader(options);
    const auto path = std::filesystem::path(file.directory) / file.relative_filename;
    if (!reader.Open(path.string()).ok()) return std::nullopt;
    Table table;
    table.samples = decode_samples(reader.GetTableProperties()->user_collected_properties);
    // Versions up to 0.4.0 wrote no samples. The keys at both ends of the table take their place.
    table.lacks_samples = table.samples.empty();
    if (table.lacks_samples) table.samples = {{file.smallestkey, {}}, {file.largestkey, {}}};
    return table;
}

void TableSweeper::update(Sample& sample, const LiveIndex& live) {
    if (sample.is_dead || live.is_live(sample.witness)) return;
    // A chunk has no live message behind its witness, and the floor tells of those before it.
    sample.is_dead =
        parse_chunk_key(sample.key) && sample.witness.seq < live.floor_of(sample.witness.queue);
    if (sample.is_dead) return;
    rocksdb::ReadOptions options;
    options.fill_cache = false;
    Bytes value;
    const rocksdb::Status status = db_.Get(options, family_, sample.key, &value);
    if (!status.ok()) {
        // A rewrite can skip a damaged block that is dead, and reports it otherwise.
        sample.is_dead = status.IsCorruption();
        return;
    }
    sample.is_dead = filter_.drops(live, sample.key, value);
    if (!sample.is_dead) sample.witness = filter_.last_live_message(live, sample.key, value);
}

rocksdb::Status TableSweeper::rewrite(const std::vector<std::string>& names, int level) {
    // The table stays in its level, because a move would also rewrite the tables that it overlaps.
    rocksdb::CompactionOptions options;
    // The table may be compressed although flushes do not compress now, and must not grow.
    options.compression = db_.GetOptions(family_).compression;
    rocksdb::Status status = db_.CompactFiles(options, family_, names, level);
    // RocksDB reports a table that a compaction has replaced as an invalid argument.
    return status.IsInvalidArgument() ? rocksdb::Status::Aborted() : status;
}

}  // namespace lvt::storage
