#include "broker/app/services/directory_origin.h"

#include "broker/config/host/data_dir.h"
#include "broker/config/host/text_file.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/utsname.h>

#include <fstream>

namespace lvt::broker {
namespace {

constexpr const char* kOriginFile = "links-origin";
constexpr std::size_t kOriginBytesMax = 8192;

/// A snapshot of a volume keeps the inode, and a restored backup may have the same path.
std::string place_of_directory(const std::filesystem::path& directory) {
    utsname machine{};
    struct stat status{};
    ::uname(&machine);
    ::stat(directory.c_str(), &status);
    std::error_code ignored;
    return fmt::format(
        "leveret origin 1\n{}\n{}\n{}\n",
        std::string_view(machine.nodename),
        status.st_ino,
        std::filesystem::canonical(directory, ignored).string());
}

bool is_marked_here(const std::filesystem::path& data_dir) {
    const Result<std::string> noted = read_text_file(data_dir / kOriginFile, kOriginBytesMax);
    return noted.has_value() && *noted == place_of_directory(data_dir);
}

}  // namespace

void mark_as_original(const std::filesystem::path& data_dir) {
    if (!data_dir.empty() && !is_marked_here(data_dir))
        std::ofstream(data_dir / kOriginFile) << place_of_directory(data_dir);
}

bool may_be_copy(const std::filesystem::path& data_dir) {
    return holds_data(data_dir) && !is_marked_here(data_dir);
}

}  // namespace lvt::broker
