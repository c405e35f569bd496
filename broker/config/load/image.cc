#include "broker/config/load/image.h"

#include "broker/config/host/text_file.h"
#include "broker/config/load/environment.h"
#include "protocol/base/parse_number.h"

#include <algorithm>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string_view>

namespace lvt::broker {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kNodeDirectory = "var/lib/rabbitmq";
constexpr std::string_view kMnesia = "mnesia";
/// The data goes into this subdirectory, because the volume may hold RabbitMQ's data too.
constexpr std::string_view kOwnDirectory = "leveret";
constexpr int kOctalDigits = 3;
constexpr std::size_t kCookieBytesMax = 64 * 1024;

std::string variable_of(const std::map<std::string, std::string>& environment, const char* name) {
    const auto found = environment.find(name);
    return found == environment.end() ? std::string{} : found->second;
}

bool is_there(const fs::path& path) {
    std::error_code error;
    return fs::exists(path, error);
}

}  // namespace

std::vector<fs::path> mount_points(const std::string& mountinfo) {
    std::vector<fs::path> out;
    std::istringstream lines(mountinfo);
    for (std::string line; std::getline(lines, line);) {
        // The path is the fifth word of "36 35 98:0 /mnt1 /mnt2 rw ...". A space in it is "\040".
        std::istringstream words(line);
        std::string word;
        for (int i = 0; i < 5; ++i) words >> word;
        std::string path;
        for (std::size_t at = 0; at < word.size(); ++at) {
            if (word[at] != '\\' || at + kOctalDigits >= word.size()) {
                path += word[at];
                continue;
            }
            path += static_cast<char>(
                parse_number<int>(word.substr(at + 1, kOctalDigits), 8).value_or(0));
            at += kOctalDigits;
        }
        if (words) out.emplace_back(path);
    }
    return out;
}

fs::path Image::settings_file() const { return root_ / "usr/local/share/leveret/image.conf"; }
fs::path Image::config_directory() const { return root_ / "etc/rabbitmq"; }
bool Image::is_here() const { return is_there(settings_file()); }

fs::path Image::usual_data_dir() const { return root_ / kNodeDirectory / kOwnDirectory; }

fs::path Image::data_dir() const {
    std::ifstream file(root_ / "proc/self/mountinfo");
    std::vector<fs::path> all =
        mount_points({std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()});
    std::sort(all.begin(), all.end());
    const fs::path wanted = fs::path{"/"} / kNodeDirectory / kMnesia;
    for (const fs::path& one : all) {
        // The mount point may be RabbitMQ's data directory, or a node's directory in it.
        const auto ends = std::mismatch(wanted.begin(), wanted.end(), one.begin(), one.end());
        const fs::path directory = root_ / one.relative_path();
        std::error_code error;
        if (ends.first == wanted.end() && fs::is_directory(directory, error))
            return directory / kOwnDirectory;
    }
    return usual_data_dir();
}

void Image::add_to(ConfigSources& sources) const {
    sources.image_file = settings_file();
    sources.earlier_data_dir = usual_data_dir();
    const fs::path definitions = config_directory() / "definitions.json";
    if (is_there(definitions))
        sources.image_settings.push_back(
            {"load_definitions", definitions.string(), definitions.string()});
    add_cookie(sources);
    sources.image_settings.push_back({"pid_file", pid_file(sources).string(), "default"});
}

void Image::add_cookie(ConfigSources& sources) const {
    const fs::path cookie = root_ / kNodeDirectory / ".erlang.cookie";
    if (!is_there(cookie)) return;
    const Result<std::string> text = read_text_file(cookie, kCookieBytesMax);
    if (text.has_error()) {
        sources.warnings.push_back(text.error().message + "; it is not used");
        return;
    }
    std::string secret = text->substr(0, text->find('\n'));
    while (secret.ends_with('\r') || secret.ends_with(' ')) secret.pop_back();
    if (!secret.empty())
        sources.image_settings.push_back({"cluster.secret", secret, cookie.string()});
}

/// Returns the node's data directory with ".pid" appended, as in RabbitMQ.
fs::path Image::pid_file(const ConfigSources& sources) const {
    std::string directory = variable_of(sources.environment, "RABBITMQ_MNESIA_DIR");
    if (directory.empty()) {
        const std::string base = variable_of(sources.environment, "RABBITMQ_MNESIA_BASE");
        const std::string name = variable_of(sources.environment, "RABBITMQ_NODENAME");
        const fs::path parent = base.empty() ? root_ / kNodeDirectory / kMnesia : fs::path{base};
        directory =
            parent / complete_node_name(name.empty() ? "rabbit" : name, sources.machine.host_name);
    }
    return directory + ".pid";
}

}  // namespace lvt::broker
