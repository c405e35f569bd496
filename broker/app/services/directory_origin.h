// Tells a data directory from a copy of it, whose shovels and federation links would take messages
// away from the original's peers. A broker that runs links notes in the file `links-origin` where
// the directory is. A copy has another place, or no such file.
#pragma once

#include <filesystem>

namespace lvt::broker {

/// It ignores errors, after which the directory counts as a copy.
void mark_as_original(const std::filesystem::path& data_dir);

/// Returns true if the directory has data, and was not marked where it is now.
[[nodiscard]] bool may_be_copy(const std::filesystem::path& data_dir);

}  // namespace lvt::broker
