// `leveret verify` checks a backup, and lists what a broker would find in it. It only reads the
// backup, and needs no running broker.
#pragma once

#include <filesystem>

namespace lvt::broker {

struct VerifyArguments {
    std::filesystem::path backup;
    /// The temporary copy of the backup goes here. If this is empty, it goes to TMPDIR or /tmp.
    std::filesystem::path scratch;
};

/// Prints the report, and returns the exit code: 0 if the backup is intact, and otherwise 1.
[[nodiscard]] int run_verify(const VerifyArguments& arguments, bool as_json);

}  // namespace lvt::broker
