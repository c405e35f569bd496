#include "cluster/discovery/aws_profile.h"

#include "cluster/outbound/program_output.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <fstream>
#include <sstream>

namespace lvt::discovery {

AwsProfiles::AwsProfiles(const StringMap& environment) {
    const auto variable = [&](const char* name, const std::string& fallback) {
        const auto found = environment.find(name);
        return found == environment.end() || found->second.empty() ? fallback : found->second;
    };
    const std::string home = variable("HOME", {});
    selected_ = variable("AWS_PROFILE", variable("AWS_DEFAULT_PROFILE", "default"));
    credentials_ =
        aws_file_text(variable("AWS_SHARED_CREDENTIALS_FILE", home + "/.aws/credentials"));
    config_ = aws_file_text(variable("AWS_CONFIG_FILE", home + "/.aws/config"));
}

std::string AwsProfiles::value(std::string_view profile, std::string_view key) const {
    const std::string first = value_in(File::credentials, profile, key);
    return first.empty() ? value_in(File::config, profile, key) : first;
}

std::string AwsProfiles::value_in(File file, std::string_view profile, std::string_view key) const {
    return aws_file_value(file == File::config ? config_ : credentials_, profile, key);
}

std::string aws_file_value(std::string_view text, std::string_view profile, std::string_view key) {
    bool inside = false;
    std::string out;
    while (!text.empty()) {
        const std::size_t end = std::min(text.find('\n'), text.size());
        const std::string_view whole = text.substr(0, end);
        const std::string_view line = trimmed(whole);
        text.remove_prefix(std::min(end + 1, text.size()));
        if (line.empty() || line.front() == '#' || line.front() == ';') continue;
        if (line.front() == '[') {
            const std::string_view name = trimmed(line.substr(1, line.find(']') - 1));
            inside = name == profile || name == fmt::format("profile {}", profile);
            continue;
        }
        const std::size_t equals = line.find('=');
        const bool nested = whole.front() == ' ' || whole.front() == '\t';
        if (!inside || nested || equals == std::string_view::npos) continue;
        if (trimmed(line.substr(0, equals)) == key) out = trimmed(line.substr(equals + 1));
    }
    return out;
}

std::string aws_file_text(const std::string& path) {
    std::ostringstream whole;
    whole << std::ifstream(path).rdbuf();
    const std::string text = std::move(whole).str();
    return text.substr(0, text.find_last_not_of("\r\n") + 1);
}

DiscoveryResult<std::string> run_credential_process(
    const std::string& command, const std::function<bool()>& is_cancelled) {
    Result<std::string> output =
        program_output({.words = {"/bin/sh", "-c", command}, .is_cancelled = is_cancelled});
    if (is_cancelled()) return DiscoveryError{Failure::cancelled, "cancelled"};
    if (output.has_error()) return transient("aws: credential_process: " + output.error().message);
    return std::move(*output);
}

}  // namespace lvt::discovery
