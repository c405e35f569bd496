// PidFile: the number of this process in a file, for `rabbitmqctl wait FILE` and for who wants to send a signal.
#pragma once

#include "protocol/base/log_sink.h"

#include <filesystem>

namespace lvt::broker {

class PidFile {
public:
    /// Makes its directory where there is none. Empty: nothing is written. A file that cannot be written is a line of the log.
    PidFile(std::filesystem::path path, LogSink& log);
    /// Removes it, unless another process has written its own.
    ~PidFile();
    PidFile(const PidFile&) = delete;
    PidFile& operator=(const PidFile&) = delete;

private:
    std::filesystem::path path_;
};

}  // namespace lvt::broker
