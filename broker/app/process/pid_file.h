// PidFile writes the process ID to a file, for `rabbitmqctl wait FILE` and for scripts that send
// signals.
#pragma once

#include "protocol/base/log_sink.h"

#include <filesystem>

namespace lvt::broker {

class PidFile {
public:
    /// Creates the file's directory if necessary. Does nothing if `path` is empty. A failed write
    /// is only logged.
    PidFile(std::filesystem::path path, LogSink& log);
    /// Removes the file, unless another process has written its own ID to it.
    ~PidFile();
    PidFile(const PidFile&) = delete;
    PidFile& operator=(const PidFile&) = delete;

private:
    std::filesystem::path path_;
};

}  // namespace lvt::broker
