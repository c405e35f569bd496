// ScratchStore: a temporary copy of a backup or of a stopped broker's data, which a command can open
// without changing the original.
#pragma once

#include "broker/app/process/scratch_directory.h"
#include "broker/node/application_options.h"

namespace lvt::broker {

class ScratchStore {
public:
    /// Restores the copy as a cluster's recovery does. From now on, SIGINT and SIGTERM do not end the
    /// process, so that the copy is removed. They make this call fail instead.
    [[nodiscard]] Result<void> create(
        const std::filesystem::path& source, const std::filesystem::path& parent);
    const std::filesystem::path& path() const { return directory_.path(); }
    /// Describes a broker without ports and links on the copy. It must not outlive this object.
    [[nodiscard]] Result<ApplicationOptions> broker_options();

private:
    class WarningPrinter final : public LogSink {
    public:
        void write(LogLevel level, std::string_view line) override;
        bool enabled(LogLevel level) const override { return level >= LogLevel::warning; }
    };

    ScratchDirectory directory_;
    WarningPrinter printer_;
    const SystemClock clock_{};
    RecentLog log_{printer_, clock_};
};

}  // namespace lvt::broker
