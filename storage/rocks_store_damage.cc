// These parts of RocksStore find, report and repair damage.
#include "storage/durable_file.h"
#include "storage/rocks_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

namespace lvt::storage {
namespace {

constexpr std::size_t kVerifiedAtOnceBytes = 4 << 20;
/// A small file needs far less, but some file systems allocate in large units.
constexpr std::uint64_t kReserveReleasedBytes = 1 << 20;

}  // namespace

void RocksStore::start_checker() {
    StoreChecker::Parts parts;
    parts.mark = options_.marks_end ? &end_mark_ : nullptr;
    parts.interval = options_.verify_interval;
    parts.verifies_at_start = options_.is_replica;
    parts.tables = [this] { return cold_.load(); };
    if (options_.is_replica) parts.read_journal = [this](Lsn after) { return read_some(after); };
    parts.repair = [this]() -> Result<void> {
        ChunkDb* const db = cold_;
        if (db == nullptr) return {};
        LVT_TRY(db->repair());
        damaged_ = false;
        return {};
    };
    parts.on_damage = [this](const Error& error) { note_damage(error); };
    checker_.start(std::move(parts));
}

Result<std::optional<Lsn>> RocksStore::read_some(Lsn after) {
    const std::lock_guard no_retirement(recovered_mutex_);
    {
        const Lock lock(mutex_);
        after = std::max(after, applied_);
    }
    const Lsn last = journal_.durable();
    if (after >= last) return std::optional<Lsn>();
    std::size_t bytes = 0;
    std::optional<Lsn> paused_at;
    const Result<void> read =
        journal_.log().read(after, last, [&](Lsn lsn, ByteView record) -> Result<void> {
            bytes += record.size();
            if (bytes < kVerifiedAtOnceBytes) return {};
            // Only an error ends the read early.
            paused_at = lsn;
            return Error{};
        });
    if (read.has_error() && !paused_at) return read.error();
    return paused_at;
}

void RocksStore::note_damage(const Error& error) {
    if (damaged_.exchange(true)) return;
    log_.log(LogLevel::critical, "stored data is damaged: {}", error.message);
    const Lock lock(mutex_);
    damage_ = error.message;
}

StoreHealth RocksStore::health() const {
    const Lock lock(mutex_);
    return {
        Lsn{appended_.load(std::memory_order_relaxed)},
        journal_.durable(),
        damaged_ ? damage_ : std::string()};
}

bool RocksStore::release_reserve() { return release_ballast(kReserveReleasedBytes, 0); }

Result<void> RocksStore::repair_current() {
    const Path directory = options_.dir / "store";
    const Result<std::vector<std::string>> names = fs_.list(directory);
    if (names.has_error()) return {};
    const auto is_manifest = [](const std::string& name) { return name.starts_with("MANIFEST-"); };
    const auto is_table = [](const std::string& name) { return name.ends_with(".sst"); };
    // Without a table, a crash may have interrupted the creation of the database.
    if (std::ranges::count_if(*names, is_manifest) != 1 || std::ranges::none_of(*names, is_table))
        return {};
    const std::string expected = *std::ranges::find_if(*names, is_manifest) + "\n";
    const Path path = directory / "CURRENT";
    if (std::ranges::find(*names, "CURRENT") != names->end()) {
        const Result<std::unique_ptr<File>> file = fs_.open(path, OpenMode::read);
        if (file.has_error()) return file.error();
        std::string found(expected.size() + 1, '\0');
        const Result<std::size_t> size = (*file)->read(0, found.data(), found.size());
        if (size.has_error()) return size.error();
        if (found.substr(0, *size) == expected) return {};
    }
    log_.log(LogLevel::warning, "{} was damaged and is written again", path.string());
    return with_room([&] { return store_file(fs_, path, expected); });
}

Result<void> RocksStore::open_or_repair_cold() {
    Result<void> opened = with_room([this] { return open_cold(); });
    const Path permission = options_.dir / kTableLossPermission;
    const Result<bool> permitted = fs_.exists(permission);
    if (permitted.has_error()) return permitted.error();
    if (opened.has_error()) {
        if (opened.error().kind != ErrorKind::corrupt) return opened;
        if (!*permitted) {
            return Error{
                ErrorKind::corrupt,
                fmt::format(
                    "{}; restore the data directory from a copy, or create the empty file {} to "
                    "start without the messages in damaged tables",
                    opened.error().message,
                    permission.string())};
        }
        opened = [this]() -> Result<void> {
            LVT_TRY(with_room([this] { return open_cold(true); }));
            LVT_TRY(db_->repair());
            cold_ = nullptr;
            db_.reset();
            return with_room([this] { return open_cold(); });
        }();
        // No repair can replace the manifest, the definitions or the state of the queues.
        if (opened.has_error()) {
            return Error{
                opened.error().kind,
                opened.error().message + "; restore the data directory from a copy"};
        }
    }
    return *permitted ? fs_.remove(permission) : Result<void>();
}

}  // namespace lvt::storage
