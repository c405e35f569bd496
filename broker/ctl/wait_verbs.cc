// Verbs that wait for a broker to start, given its pid file or process ID, or for cluster members.
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/target_node.h"
#include "broker/ctl/verb.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/parse_number.h"

#include <fmt/format.h>
#include <poll.h>
#include <signal.h>

#include <algorithm>
#include <cerrno>
#include <fstream>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr Milliseconds kWaitDefault{10'000};
constexpr Milliseconds kAwaitNodesDefault{300'000};
constexpr Milliseconds kAwaitQuorumDefault{120'000};
constexpr Milliseconds kWaitPollInterval{50};

/// A deadline for a polling loop.
class PollDeadline {
public:
    explicit PollDeadline(Milliseconds limit) : end_(SystemClock{}.now().monotonic + limit) {}

    Milliseconds left() const {
        return std::max(Milliseconds{0}, end_ - SystemClock{}.now().monotonic);
    }
    /// Sleeps for one polling interval. Returns false if the deadline has passed.
    bool wait() const {
        if (left() == Milliseconds{0}) return false;
        ::poll(nullptr, 0, static_cast<int>(std::min(left(), kWaitPollInterval).count()));
        return true;
    }

private:
    Milliseconds end_;
};

bool is_alive(int pid) { return ::kill(pid, 0) == 0 || errno == EPERM; }

/// Parses the positive number at the start of the text.
std::optional<int> pid_of(const std::string& text) {
    const auto pid = parse_number<int>(text.substr(0, text.find_last_not_of(" \t\r") + 1));
    return pid > 0 ? pid : std::nullopt;
}

class StartupWait {
public:
    StartupWait(const CtlOptions& options, std::ostream& out, std::ostream& err)
        : options_(options), out_(out), err_(err), limit_(options.timeout.value_or(kWaitDefault)) {
        if (limit_ == kNoTimeout) limit_ = kWaitDefault;
        deadline_.emplace(limit_);
    }

    int run() {
        const auto given = options_.given.find("pid");
        std::optional<int> pid;
        if (given != options_.given.end()) {
            pid = pid_of(given->second);
        } else {
            const std::string& file = options_.args.front();
            print_progress(fmt::format("Waiting for pid file '{}' to appear", file));
            if (const int code = await_file(file, pid); code != 0) return code;
            print_progress(fmt::format("pid is {}", *pid));
        }
        print_progress(
            fmt::format(
                "Waiting for erlang distribution on node '{}' while OS process '{}' is running",
                options_.node,
                *pid));
        std::optional<ControlClient> client;
        while (!(client = connect())) {
            if (!is_alive(*pid)) return fail("process_not_running", kExitUnavailable);
            if (!deadline_->wait()) return timed_out();
        }
        if (const int code = check_target(*client); code != 0) return code;
        print_progress(
            fmt::format(
                "Waiting for applications 'rabbit_and_plugins' to start on node '{}'",
                options_.node));
        if (const auto failure = await_startup(*client, deadline_->left()))
            return failure->exit_code == kExitTimeout ? timed_out()
                                                      : fail(failure->message, failure->exit_code);
        print_progress(
            fmt::format(
                "Applications 'rabbit_and_plugins' are running on node '{}'", options_.node));
        return 0;
    }

private:
    void print_progress(const std::string& line) const {
        if (!options_.no_banner()) out_ << line << '\n' << std::flush;
    }
    int fail(const std::string& text, int code) const {
        err_ << "Error:\n" << text << '\n';
        return code;
    }
    int timed_out() const {
        err_ << fmt::format(
            "Error: operation wait on node {} timed out. Timeout value used: {}\n",
            options_.node,
            limit_.count());
        return kExitTimeout;
    }

    int check_target(ControlClient& client) const {
        if (!options_.node_given) return 0;
        const auto status = client.ask("GET /ctl/status", {}, deadline_->left());
        if (status.has_error())
            return status.error().exit_code == kExitTimeout
                       ? timed_out()
                       : fail(status.error().message, status.error().exit_code);
        const auto wrong = wrong_target(options_, cell_text(status->at("node")), client);
        if (!wrong) return 0;
        err_ << *wrong;
        return kExitUnavailable;
    }

    std::optional<ControlClient> connect() const {
        Result<ControlClient> client = ControlClient::connect(options_.data_dir);
        if (client.has_error()) return std::nullopt;
        return std::move(*client);
    }

    /// A stale file names no running broker, so this waits until the file is rewritten.
    int await_file(const std::string& path, std::optional<int>& pid) const {
        for (;;) {
            std::ifstream file(path);
            std::string text;
            if (file && std::getline(file, text)) {
                pid = pid_of(text);
                if (!pid) return fail("garbage in pid file", kExitUnavailable);
                if (is_alive(*pid) && connect()) return 0;
            }
            if (!deadline_->wait()) return timed_out();
        }
    }

    const CtlOptions& options_;
    std::ostream& out_;
    std::ostream& err_;
    Milliseconds limit_;
    std::optional<PollDeadline> deadline_;
};

int run_wait(const CtlOptions& options, std::ostream& out, std::ostream& err) {
    return StartupWait{options, out, err}.run();
}

std::optional<ArgumentFault> check_wait(const CtlOptions& options) {
    const auto given = options.given.find("pid");
    if (given == options.given.end())
        return options.args.empty()
                   ? std::optional{ArgumentFault{"\"No pid or pidfile specified\""}}
                   : std::nullopt;
    if (!options.args.empty()) return ArgumentFault{"\"Cannot specify both pid and pidfile\""};
    if (pid_of(given->second)) return std::nullopt;
    return ArgumentFault{
        fmt::format("Invalid options for this command:\n--pid : {}", given->second)};
}

int run_await_online_nodes(VerbContext& context) {
    const std::size_t wanted = parse_number<unsigned>(context.options.args.front()).value_or(0);
    const Milliseconds limit = context.timeout(kAwaitNodesDefault).value_or(kAwaitNodesDefault);
    context.banner(
        fmt::format(
            "Will wait for at least {} nodes to join the cluster of {}. Timeout: {} seconds.",
            wanted,
            context.node,
            limit.count() / 1000));
    const PollDeadline deadline{limit};
    for (;;) {
        const auto answer = context.client.ask("GET /ctl/cluster", {}, kDefaultTimeout);
        if (answer.has_error()) return complain(context, answer.error());
        if (array_field(*answer, "running_nodes").size() >= wanted) return finish(context);
        if (!deadline.wait())
            return complain(
                context,
                {fmt::format(
                     "Error: timed out while waiting. Not enough nodes joined {}'s cluster.",
                     context.node),
                 kExitSoftware});
    }
}

/// Waits until the cluster and all replicated queues would stay available without this node. The
/// verb for mirrors considers only classic queues.
template <bool MirrorsAlone>
int run_await_quorum(VerbContext& context) {
    const Milliseconds limit = context.timeout(kAwaitQuorumDefault).value_or(kAwaitQuorumDefault);
    context.banner(
        fmt::format(
            "Will wait for {} for {} seconds...",
            MirrorsAlone ? "a synchronised mirror be online for all classic mirrored queues"
                         : "a quorum + 1 of nodes to be online for all quorum queues",
            limit.count() / 1000));
    // The option -t limits the wait, and not a single request.
    CtlOptions options = context.options;
    options.timeout.reset();
    const VerbContext patient{
        context.verb, options, context.client, context.node, {}, context.out, context.err};
    const PollDeadline deadline{limit};
    for (;;) {
        const auto answer = health_check(
            patient, MirrorsAlone ? "node-is-mirror-sync-critical" : "node-is-quorum-critical");
        if (answer.has_error()) return complain(context, answer.error());
        if (string_field(*answer, "reason") == "single node cluster")
            return context.print(
                "Target node seems to be the only one in a single node cluster, the command does "
                "not apply");
        if (has_passed(*answer)) return finish(context);
        if (!deadline.wait())
            return complain(
                context,
                {"Error: timed out while waiting: some queues, or the cluster, would have no "
                 "majority without this node",
                 kExitSoftware});
    }
}

std::optional<ArgumentFault> check_count(const CtlOptions& options) {
    if (parse_number<unsigned>(options.args.front()) > 0U) return std::nullopt;
    return ArgumentFault{"Bad argument: Argument must be a positive integer", kExitData};
}

constexpr CtlVerb kWaitVerbs[] = {
    {{"wait", "[<pidfile>] [--pid|-P <pid>]", 0, 1, "pid"},
     {VerbGroup::node, "Waits until the broker with that process ID has started", "--pid 1234"},
     "",
     {.run_alone = run_wait, .check = check_wait}},
    {{"await_online_nodes", "<count>", 1, 1},
     {VerbGroup::cluster, "Waits for <count> nodes to join the cluster", "3"},
     "",
     {.run = run_await_online_nodes, .check = check_count}},
    {{"await_online_quorum_plus_one"},
     {VerbGroup::cluster, "Waits until every replicated queue can do without this node"},
     "",
     {.run = run_await_quorum<false>}},
    {{"await_online_synchronized_mirror"},
     {VerbGroup::cluster, "Waits until every replicated classic queue can do without this node"},
     "",
     {.run = run_await_quorum<true>}},
};

}  // namespace

std::optional<ControlFailure> await_startup(const ControlClient& client, Milliseconds timeout) {
    const PollDeadline deadline{std::min<Milliseconds>(timeout, std::chrono::years(1))};
    for (;;) {
        const ControlReply status = client.ask("GET /ctl/status", {}, deadline.left());
        if (status.has_error()) return status.error();
        if (is_true_field(*status, "started")) return std::nullopt;
        if (!deadline.wait()) return ControlFailure{"the broker has not started", kExitTimeout};
    }
}

std::span<const CtlVerb> wait_verbs() { return kWaitVerbs; }

}  // namespace lvt::broker
