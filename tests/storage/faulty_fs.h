// A disk in memory that fails as a test tells it to.
//
// It knows for every page of every file what is synced and what only the page cache has, and for every name what a sync of its
// directory has made durable. A crash takes back what is not: wholly, or a seeded choice of pages.
#pragma once

#include "storage/fs.h"
#include "tests/storage/damage.h"

#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <set>

namespace lvt::storage {

class FaultyFs final : public Fs {
public:
    enum class Survival {
        everything,  // the process was killed: the page cache is intact
        synced,      // power failed, nothing unsynced reached the disk
        torn,  // power failed, any unsynced pages and names reached the disk: none, one, half of them, all but one
    };

    /// The n-th change from now on (1 = the next write, sync, allocation or change of a name) and all behind it fail, as if the
    /// process had died there. 0 = never.
    void crash_at(std::uint64_t change);
    /// The next sync of a file below `directory` fails with an I/O error. Some of its pages have reached the disk; all of them count as clean,
    /// so that no later sync writes them, and stay in the page cache.
    void fail_next_sync(Path directory);
    void fail_next_write(Path directory);
    /// Files can have this much in all. What does not fit is refused in the words of a full disk, or of a quota.
    void set_capacity(std::uint64_t bytes, const char* words = kFullDisk);
    static constexpr const char* kFullDisk = "No space left on device";
    static constexpr const char* kUsedUpQuota = "Disk quota exceeded";
    std::uint64_t used_bytes() const;
    /// What the kernel does when it sees fit: some dirty pages reach the disk.
    void write_back(std::uint64_t seed);
    /// Likewise: some clean pages leave the page cache. What is read next is what the disk has.
    void drop_clean_pages(std::uint64_t seed);

    /// The machine starts again: applies what survives, forgets all faults and locks. Files opened before answer errors.
    void restart(Survival survival, std::uint64_t seed = 0);

    bool crashed() const;
    /// Changes so far, of all kinds.
    std::uint64_t changes() const;
    std::uint64_t syncs() const;
    std::uint64_t read_bytes() const { return read_bytes_; }

    // Damage, behind the broker's back.

    /// A bad block reads as in storage/bad_blocks.h, until something is written to it.
    void damage(Damage kind, const Path& path, std::uint64_t offset);
    Bytes content(const Path& path) const;

    Result<std::unique_ptr<File>> open(const Path& path, OpenMode mode) override;
    Result<bool> exists(const Path& path) override;
    Result<void> rename(const Path& from, const Path& to) override;
    Result<void> remove(const Path& path) override;
    Result<std::vector<std::string>> list(const Path& directory) override;
    Result<void> make_directory(const Path& directory) override;
    Result<void> sync_directory(const Path& directory) override;
    Result<std::uint64_t> free_bytes(const Path& directory) override;
    Result<std::unique_ptr<FileLock>> lock(const Path& path) override;

private:
    friend class FaultyFile;
    friend class FaultyLock;
    static constexpr std::size_t kPageBytes = 4096;

    struct Node {
        Bytes cached;
        Bytes synced;
        std::set<std::uint64_t> dirty_pages;
        std::set<std::uint64_t> bad_pages;
        bool size_dirty = false;
        /// Since the last sync it has been as short as this: what was behind is gone.
        std::uint64_t cut = ~std::uint64_t{0};

        void write_page(std::uint64_t page);
        void write_size();
    };
    using NodePtr = std::shared_ptr<Node>;
    using Names = std::map<Path, NodePtr>;

    Result<void> change(const char* verb, const Path& path);
    Result<void> sync_node(Node& node, const Path& path);
    Result<void> grow(Node& node, std::uint64_t size, const Path& path);
    static void shrink(Node& node, std::uint64_t size);
    static void mark(Node& node, std::uint64_t offset, std::uint64_t size);
    static void settle(Node& node, Survival survival, std::uint64_t& random);
    std::uint64_t used() const;
    bool is_directory(const Path& path) const;

    mutable std::mutex mutex_;
    Names names_;
    Names durable_names_;
    std::set<Path> directories_;
    std::set<Path> locks_;
    std::uint64_t epoch_ = 0;
    std::uint64_t changes_ = 0;
    std::uint64_t syncs_ = 0;
    std::atomic<std::uint64_t> read_bytes_{0};
    std::uint64_t crash_at_ = 0;
    /// The directory below which the next one fails.
    std::optional<Path> failing_sync_;
    std::optional<Path> failing_write_;
    std::optional<std::uint64_t> capacity_;
    const char* full_words_ = kFullDisk;
    bool crashed_ = false;
};

}  // namespace lvt::storage
