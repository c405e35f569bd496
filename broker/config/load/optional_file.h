// Decides whether ConfigSources::optional_file can be used, and what follows if it is left out.
#pragma once

#include "broker/config/keys/key_rules.h"

namespace lvt::broker {

/// Both members are empty unless the optional file is left out.
struct LeftOutFile {
    std::filesystem::path path;
    std::string why;
};

/// Sets LoginConfig::lost_rules. It requires the chains and settings of the other files.
void note_lost_rules(const LeftOutFile& file, LoginConfig& logins);

using LoadSources = Result<Config> (*)(const ConfigSources& sources, LeftOutFile left_out);

/// Keeps only the optional file's login settings and restrictions, and warns, if it has a setting
/// that could stop a start after the loader has accepted it, such as a port. The others may depend
/// on that one: a file can open `guest` to the network because it listens only on loopback.
void drop_unsafe_settings(
    const std::filesystem::path& optional_file, std::vector<Assignment>& given,
    std::vector<std::string>& warnings);

/// Loads the sources with the optional file. If that file cannot be used, it loads them without it
/// and adds a warning.
[[nodiscard]] Result<Config> load_with_optional_file(
    const ConfigSources& sources, LoadSources load);

}  // namespace lvt::broker
