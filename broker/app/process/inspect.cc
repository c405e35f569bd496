#include "broker/app/process/inspect.h"

#include "broker/app/application.h"
#include "broker/app/process/scratch_store.h"
#include "broker/config/load/load_config.h"
#include "broker/ctl/control_socket.h"
#include "broker/ctl/exit_codes.h"
#include "broker/ctl/run_ctl.h"
#include "storage/owned_entries.h"

#include <fmt/format.h>

#include <future>
#include <iostream>
#include <mutex>
#include <sstream>

namespace lvt::broker {
namespace {

int ask_broker_at(
    const std::filesystem::path& directory, const InspectArguments& arguments, bool as_json,
    std::ostream& out) {
    std::vector<const char*> words{
        "ctl", "--quiet", "--data-dir", directory.c_str(), "--vhost", arguments.vhost.c_str()};
    if (as_json) words.push_back("--formatter=json");
    if (arguments.peek.empty())
        words.insert(
            words.end(),
            {"list_queues", "name", "messages_ready", "messages_unacknowledged", "consumers"});
    else
        words.insert(words.end(), {"peek_messages", "--"});
    for (const std::string& word : arguments.peek) words.push_back(word.c_str());
    return run_ctl(static_cast<int>(words.size()), words.data(), out, std::cerr);
}

/// The copy's broker opens no port, and starts no shovel or federation link.
Result<int> ask_copy(const InspectArguments& arguments, bool as_json, std::ostream& out) {
    if (!storage::OwnedEntries(arguments.directory).has("FORMAT"))
        return Error{ErrorKind::not_found, "it is not a data directory that this user can read"};
    ScratchStore copy;
    LVT_TRY(copy.create(arguments.directory, arguments.scratch));
    LVT_TRY_ASSIGN(ApplicationOptions options, copy.broker_options());
    std::promise<Result<void>> started;
    std::future<Result<void>> outcome = started.get_future();
    std::once_flag once;
    const auto decide = [&](Result<void> result) {
        std::call_once(once, [&] { started.set_value(std::move(result)); });
    };
    options.control_socket = true;
    options.on_ready = [&] { decide({}); };
    options.on_fatal = [&](Error error) { decide(std::move(error)); };
    const auto application = Application::start(options);
    if (application.has_error()) return application.error();
    LVT_TRY(outcome.get());
    return ask_broker_at(copy.path(), arguments, as_json, out);
}

}  // namespace

int run_inspect(const InspectArguments& arguments, bool as_json) {
    if (connect_control_socket(arguments.directory).has_value())
        return ask_broker_at(arguments.directory, arguments, as_json, std::cout);
    // A pipe that closes must not end the process before the copy is removed.
    std::ostringstream answer;
    const Result<int> exit_code = ask_copy(arguments, as_json, answer);
    std::cout << answer.str();
    if (exit_code.has_value()) return *exit_code;
    const std::string& reason = exit_code.error().message;
    std::cerr << fmt::format(
        "leveret: cannot inspect {}: {}{}\n",
        arguments.directory.string(),
        reason,
        reason.contains("is in use") ? ". That broker answers only its own user and root, and "
                                       "nobody if its option control_socket is false"
                                     : "");
    return kExitUnavailable;
}

}  // namespace lvt::broker
