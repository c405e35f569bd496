// OwnedEntries lists what a broker owns in a data directory or a backup. The directory may also
// hold `lost+found`, RabbitMQ's data or an operator's files. So whatever lists, moves, copies or
// deletes there asks this type, and touches nothing else.
//
// An entry is owned if it has a name that some released version has written, and the matching file
// type. A directory must also be empty or contain an owned entry.
#pragma once

#include "protocol/base/result.h"

#include <cstdint>
#include <filesystem>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::storage {

enum class EntryRole : std::uint8_t {
    /// These entries hold the messages and the definitions.
    data,
    /// This is the node's membership of a cluster.
    identity,
    /// These entries take space, and a start does not need them.
    disposable,
    /// These are the directories set-aside-ID.
    set_aside,
    /// These are locks, reserved inodes, records of drains, and marks for the next start.
    bookkeeping,
    /// A reset keeps these marks while it removes all other entries.
    reset_marks,
};

class OwnedEntries {
public:
    using Roles = std::initializer_list<EntryRole>;

    /// A directory that does not exist has no entries.
    explicit OwnedEntries(std::filesystem::path directory) : directory_(std::move(directory)) {}

    [[nodiscard]] bool has(std::string_view name) const;
    /// Fails with `invalid` if a foreign entry has this name, which the broker is about to write.
    [[nodiscard]] Result<void> check_writable(std::string_view name) const;
    /// Returns the sorted names of all entries, or of those with one of the roles.
    [[nodiscard]] Result<std::vector<std::string>> list() const;
    [[nodiscard]] Result<std::vector<std::string>> list(Roles roles) const;
    /// Returns the sorted names of the owned entries in the subdirectory `name`.
    [[nodiscard]] Result<std::vector<std::string>> list_in(std::string_view name) const;

    /// Removes an entry if it is owned. A directory remains if it has foreign entries or is a mount
    /// point, and a symbolic link is not followed. The caller must sync the directory.
    [[nodiscard]] Result<void> remove(std::string_view name) const;
    [[nodiscard]] Result<void> remove(Roles roles) const;

    /// Returns true for the entries that a new volume has, such as `lost+found`.
    [[nodiscard]] static bool is_made_by_file_system(std::string_view name);

private:
    std::filesystem::path directory_;
};

}  // namespace lvt::storage
