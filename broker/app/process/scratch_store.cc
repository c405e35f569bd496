#include "broker/app/process/scratch_store.h"

#include "broker/config/host/machine.h"
#include "broker/config/load/load_config.h"
#include "broker/node/backup_staging.h"

#include <atomic>
#include <csignal>
#include <iostream>

namespace lvt::broker {

void ScratchStore::WarningPrinter::write(LogLevel level, std::string_view line) {
    if (enabled(level)) std::cerr << fmt::format("leveret: warning: {}\n", line);
}

Result<void> ScratchStore::create(
    const std::filesystem::path& source, const std::filesystem::path& parent) {
    static constinit std::atomic<bool> is_interrupted{false};
    for (const int number : {SIGINT, SIGTERM})
        (void)std::signal(number, [](int) { is_interrupted = true; });
    LVT_TRY(directory_.create(parent));
    Result<void> copied = stage_backup({source, path()}, is_interrupted, printer_);
    if (is_interrupted) return Error{ErrorKind::io, "it was interrupted"};
    if (copied.has_value()) return adopt_staged_backup(path());
    Error error = std::move(copied).error();
    if (error.kind == ErrorKind::no_space)
        error.message += ". Name a directory with more free space with --scratch";
    return error;
}

Result<ApplicationOptions> ScratchStore::broker_options() {
    ConfigSources sources;
    sources.machine = measure_machine();
    sources.ephemeral = true;
    sources.set = {{"data_dir", path().string()}, {"listeners.tcp", "none"}};
    LVT_TRY_ASSIGN(Config config, load_config(sources));
    ApplicationOptions options;
    options.config = std::move(config);
    options.log = &log_;
    options.is_embedded = true;
    options.isolated = true;
    return options;
}

}  // namespace lvt::broker
