// AwsProfiles reads the files ~/.aws/credentials and ~/.aws/config by the rules of botocore.
#pragma once

#include "cluster/discovery/discovery_error.h"
#include "cluster/discovery/settings.h"

#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace lvt::discovery {

class AwsProfiles {
public:
    enum class File { credentials, config };

    /// Reads the files that the environment names. A missing file counts as an empty one.
    explicit AwsProfiles(const StringMap& environment);

    /// Returns the name of the profile that the environment selects.
    [[nodiscard]] const std::string& selected() const { return selected_; }
    /// Returns an empty string if the key is missing. The file of credentials wins.
    [[nodiscard]] std::string value(std::string_view profile, std::string_view key) const;
    [[nodiscard]] std::string value_in(
        File file, std::string_view profile, std::string_view key) const;

private:
    std::string selected_;
    std::string credentials_;
    std::string config_;
};

/// Returns the value of `key` in the section `[PROFILE]` or `[profile PROFILE]`, or else an empty
/// string. It skips nested lines.
[[nodiscard]] std::string aws_file_value(
    std::string_view text, std::string_view profile, std::string_view key);

/// Returns the file's text without its last line breaks, or an empty string if it is unreadable.
[[nodiscard]] std::string aws_file_text(const std::string& path);

/// Runs a profile's `credential_process`, and returns its standard output. The process is killed
/// after a minute, or as soon as `is_cancelled` returns true.
[[nodiscard]] DiscoveryResult<std::string> run_credential_process(
    const std::string& command, const std::function<bool()>& is_cancelled);

}  // namespace lvt::discovery
