// What has to be true of the data directory before anything is opened in it.
#pragma once

#include "protocol/base/result.h"

#include <filesystem>

namespace lvt::broker {

/// `invalid` where this process may not write there, or to what an earlier one left: the text says whose it is and what to do. Other faults are the
/// store's to tell. Changes nothing.
[[nodiscard]] Result<void> check_data_directory(const std::filesystem::path& directory);

}  // namespace lvt::broker
