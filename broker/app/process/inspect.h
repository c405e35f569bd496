// `leveret inspect` lists the queues of a data directory, or shows the messages of one. It asks the
// directory's broker if that runs, and otherwise one of its own, which it starts on a copy.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace lvt::broker {

struct InspectArguments {
    std::filesystem::path directory;
    /// The temporary copy goes here. If this is empty, it goes to TMPDIR or /tmp.
    std::filesystem::path scratch;
    std::string vhost = "/";
    /// These are the arguments of `ctl peek_messages`. Without them, the queues are listed.
    std::vector<std::string> peek;
};

/// Prints the answer, and returns the exit code of `leveret ctl`.
[[nodiscard]] int run_inspect(const InspectArguments& arguments, bool as_json);

}  // namespace lvt::broker
