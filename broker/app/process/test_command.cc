#include "broker/app/process/test_command.h"

#include "broker/app/embedding.h"
#include "broker/app/process/argument_words.h"
#include "broker/app/process/serve.h"
#include "broker/app/test_broker/test_server.h"
#include "broker/config/host/machine.h"
#include "protocol/base/text.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <poll.h>
#include <spawn.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <map>
#include <optional>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr int kCannotRunExitCode = 127;
constexpr int kSignalExitCodes = 128;
/// The parent and the input are checked at this interval. PR_SET_PDEATHSIG would instead fire when
/// the thread ends that has started this process.
constexpr timespec kOwnerCheckInterval{0, 50'000'000};
/// After the parent's end, the command has this many intervals from SIGTERM to SIGKILL.
constexpr int kChecksUntilKill = 100;

/// Unlike fmt::print, it does not throw if the stream is closed.
void print_line(std::FILE* stream, const std::string& line) {
    (void)std::fputs((line.ends_with('\n') ? line : line + '\n').c_str(), stream);
    (void)std::fflush(stream);
}

/// Receives the process's signals, and notices when the program that has started it is gone.
class OwnerWatch {
public:
    explicit OwnerWatch(bool watches_input) : watches_input_(watches_input) {
        sigemptyset(&signals_);
        for (const int one : {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGCHLD}) sigaddset(&signals_, one);
        ::pthread_sigmask(SIG_BLOCK, &signals_, &inherited_mask_);
        (void)std::signal(SIGPIPE, SIG_IGN);
        (void)std::signal(SIGCHLD, SIG_DFL);
    }

    const sigset_t& inherited_mask() const { return inherited_mask_; }
    /// Waits for a signal other than SIGCHLD, but only until the next check is due.
    std::optional<siginfo_t> next_signal() const {
        siginfo_t info{};
        const int signal = ::sigtimedwait(&signals_, &info, &kOwnerCheckInterval);
        return signal < 0 || signal == SIGCHLD ? std::nullopt : std::optional(info);
    }
    bool is_gone() const {
        if (::getppid() != parent_) return true;
        pollfd input{STDIN_FILENO, POLLIN, 0};
        std::array<char, 4096> discarded{};
        return watches_input_ && ::poll(&input, 1, 0) > 0 &&
               ::read(STDIN_FILENO, discarded.data(), discarded.size()) <= 0;
    }

private:
    const pid_t parent_ = ::getppid();
    const bool watches_input_;
    sigset_t signals_{};
    sigset_t inherited_mask_{};
};

std::vector<std::string> command_environment(const json::object& facts) {
    std::map<std::string, std::string> added;
    added["LEVERET_TOKEN"] = facts.at("token").as_string();
    for (const auto& fact : facts) {
        if (!fact.key().ends_with("_url")) continue;
        const std::string variable = upper_case(fact.key());
        added[variable == "AMQP_URL" ? variable : "LEVERET_" + variable] = fact.value().as_string();
    }
    if (const json::value* const file = facts.if_contains("ca_file"))
        added["LEVERET_CA_FILE"] = file->as_string();
    if (const json::value* const path = facts.at("nodes").at(0).as_object().if_contains("ctl_dir"))
        added["LEVERET_CTL_DIR"] = path->as_string();
    std::string& urls = added["AMQP_URLS"];
    for (const json::value& node : facts.at("nodes").as_array())
        urls.append(urls.empty() ? "" : ",").append(node.at("amqp_url").as_string());
    std::vector<std::string> out;
    for (char** entry = environ; *entry != nullptr; ++entry)
        if (!added.contains(std::string(*entry, std::strcspn(*entry, "="))))
            out.emplace_back(*entry);
    for (const auto& [variable, value] : added)
        out.push_back(fmt::format("{}={}", variable, value));
    return out;
}

/// The command gets the signal mask and the limit of open files with which this process began.
Result<pid_t> spawn_command(
    const std::vector<std::string>& command, const json::object& facts, const sigset_t& mask,
    const rlimit& open_files) {
    ArgumentWords words(command);
    ArgumentWords environment(command_environment(facts));
    sigset_t restored;
    sigemptyset(&restored);
    sigaddset(&restored, SIGPIPE);
    posix_spawnattr_t attributes;
    ::posix_spawnattr_init(&attributes);
    ::posix_spawnattr_setsigmask(&attributes, &mask);
    ::posix_spawnattr_setsigdefault(&attributes, &restored);
    ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    ::setrlimit(RLIMIT_NOFILE, &open_files);
    pid_t child = 0;
    const int error = ::posix_spawnp(
        &child, command.front().c_str(), nullptr, &attributes, words.argv(), environment.argv());
    raise_open_files_max();
    ::posix_spawnattr_destroy(&attributes);
    if (error == 0) return child;
    return Error{
        ErrorKind::io, fmt::format("cannot run {}: {}", command.front(), std::strerror(error))};
}

/// Returns the command's exit code.
int supervise_command(pid_t child, const OwnerWatch& owner) {
    int status = 0;
    int checks_without_owner = 0;
    while (::waitpid(child, &status, WNOHANG) == 0) {
        // A terminal sends its interrupt and quit keys to the command as well.
        const auto signal = owner.next_signal();
        if (signal && (signal->si_code != SI_KERNEL || signal->si_signo == SIGHUP))
            ::kill(child, signal->si_signo);
        if (!owner.is_gone()) continue;
        if (++checks_without_owner == 1) ::kill(child, SIGTERM);
        if (checks_without_owner == kChecksUntilKill) ::kill(child, SIGKILL);
    }
    return WIFSIGNALED(status) ? kSignalExitCodes + WTERMSIG(status) : WEXITSTATUS(status);
}

/// Prints the report if the command has failed or a rule is unfired, and returns the exit code.
int conclude_command(int exit_code, TestDispatcher& dispatcher) {
    http::Request request;
    request.target = "/test/report";
    const http::Response response = dispatcher.call(request);
    if (response.status != 200) {
        print_line(stderr, "leveret: there is no report: " + response.body);
        return exit_code;
    }
    const json::value report = json::parse(response.body);
    if (exit_code == 0 && report.at("unfired").as_array().empty()) return 0;
    print_line(stderr, std::string(report.at("text").as_string()));
    return exit_code == 0 ? 1 : exit_code;
}

}  // namespace

int run_test_command(const TestArguments& arguments) {
    const OwnerWatch owner(arguments.until_input_ends);
    rlimit open_files{};
    ::getrlimit(RLIMIT_NOFILE, &open_files);
    raise_open_files_max();
    HostLogSink log([&arguments](leveret::LogLevel level, std::string_view line) {
        if (arguments.log && level != leveret::LogLevel::debug)
            print_line(stderr, fmt::format("[{}] {}", name_of(static_cast<LogLevel>(level)), line));
    });
    const auto server = TestServer::start(arguments.settings, log);
    if (server.has_error()) {
        print_line(stderr, "leveret: " + server.error().message);
        return exit_code_of(server.error());
    }
    TestDispatcher& dispatcher = (*server)->dispatcher();
    if (arguments.command.empty()) {
        print_line(stdout, json::serialize(dispatcher.describe()));
        while (!owner.next_signal() && !owner.is_gone()) {
        }
        return 0;
    }
    const Result<pid_t> child =
        spawn_command(arguments.command, dispatcher.describe(), owner.inherited_mask(), open_files);
    if (child.has_value()) return conclude_command(supervise_command(*child, owner), dispatcher);
    print_line(stderr, "leveret: " + child.error().message);
    return kCannotRunExitCode;
}

}  // namespace lvt::broker
