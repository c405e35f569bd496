// The disk of a simulated host. Its data directory is real, with the broker's own small files.
// Only the stores are in memory: each has a sparse file in a directory `journal` that names it, so
// that it follows when the broker moves or deletes that directory.
#pragma once

#include "storage/store/memory_store.h"

#include <filesystem>
#include <map>
#include <set>

namespace lvt::broker::sim {

/// Each body has this size, and begins with kBodyMark and the message's number.
inline constexpr std::size_t kBodyBytes = 16 << 10;
inline constexpr ByteView kBodyMark = "simulated message ";
/// Each stored byte counts as this many on a disk, so that few messages fill it.
inline constexpr std::uint64_t kDiskScale = 1024;

/// What a store holds.
struct Content {
    /// Returns the space that it takes on its disk.
    std::uint64_t bytes() const {
        return (store.journal_bytes() + store.cold_messages() * kBodyBytes) * kDiskScale;
    }

    storage::MemoryStore store{8 * kBodyBytes};
    /// The numbers of the messages in all commits that have become durable.
    std::set<std::uint64_t> messages;
};

/// What happens when a repair next opens data that has been set aside.
enum class RescueFault : std::uint8_t { none, cannot_open, loses_a_message };

class Disk {
public:
    explicit Disk(std::filesystem::path directory);

    const std::filesystem::path& directory() const { return directory_; }
    std::uint64_t used_bytes() const;
    /// Returns the stores in the data directory, with those that have been set aside.
    std::set<Content*> stores() const;
    /// Returns the store of the member that runs, or null.
    Content* own_store() const { return find(directory_); }
    /// Returns the store in this data directory, and creates it if there is none.
    Content& open(const std::filesystem::path& directory);
    /// Gives the store's file its size.
    void close(const std::filesystem::path& directory) const;

    /// Takes a snapshot of what is durable, and returns its name.
    std::filesystem::path take_snapshot();
    /// No process may run on the host.
    void restore(const std::filesystem::path& snapshot);

    std::uint64_t capacity_bytes = std::uint64_t{1} << 40;
    RescueFault rescue_fault = RescueFault::none;
    /// A rescue could not read these messages.
    std::set<std::uint64_t> unreadable;

private:
    Content* find(const std::filesystem::path& directory) const;
    void copy(const std::filesystem::path& from, const std::filesystem::path& to);
    std::filesystem::path add(const std::filesystem::path& journal, Content content);

    const std::filesystem::path directory_;
    /// The key is the name of the store's file.
    std::map<std::string, std::unique_ptr<Content>> contents_;
    unsigned snapshots_ = 0;
};

/// Returns the numbers of the messages whose bodies begin in `bytes`.
std::vector<std::uint64_t> numbers_in(ByteView bytes);

}  // namespace lvt::broker::sim
