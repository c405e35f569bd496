#include "broker/app/process/pid_file.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>

namespace lvt::broker {

PidFile::PidFile(std::filesystem::path path, LogSink& log) : path_(std::move(path)) {
    if (path_.empty()) return;
    std::error_code ignored;
    if (path_.has_parent_path()) std::filesystem::create_directories(path_.parent_path(), ignored);
    errno = 0;
    std::ofstream file(path_, std::ios::trunc);
    file << ::getpid() << '\n';
    file.close();
    if (file) return;
    log.log(
        LogLevel::warning, "pid_file: cannot write {}: {}", path_.string(), std::strerror(errno));
    path_.clear();
}

PidFile::~PidFile() {
    if (path_.empty()) return;
    pid_t written = 0;
    std::ifstream file(path_);
    file >> written;
    std::error_code ignored;
    if (written == ::getpid()) std::filesystem::remove(path_, ignored);
}

}  // namespace lvt::broker
