#include "broker/config/host/data_dir.h"

#include <unistd.h>

#include <string_view>
#include <system_error>

namespace lvt::broker {

std::map<std::string, std::string> process_environment() {
    std::map<std::string, std::string> out;
    for (char** entry = environ; entry && *entry; ++entry) {
        const std::string_view text = *entry;
        const std::size_t equals = text.find('=');
        if (equals != std::string_view::npos)
            out.emplace(text.substr(0, equals), text.substr(equals + 1));
    }
    return out;
}

bool holds_data(const std::filesystem::path& directory) {
    std::error_code error;
    return std::filesystem::exists(directory / "journal", error);
}

bool belongs_to_cluster(const std::filesystem::path& directory) {
    std::error_code error;
    return std::filesystem::exists(directory / "cluster", error);
}

bool predates_protocols(const std::filesystem::path& directory) {
    std::error_code error;
    return !directory.empty() && (holds_data(directory) || belongs_to_cluster(directory)) &&
           !std::filesystem::exists(directory / kProtocolsMarkFile, error);
}

}  // namespace lvt::broker
