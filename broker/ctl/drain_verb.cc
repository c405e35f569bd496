// `leveret ctl drain --from URL` moves the messages in another broker's queues into the queues of
// the same names here.
#include "broker/auth/regex.h"
#include "broker/core/api/tables.h"
#include "broker/ctl/control_socket.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "broker/links/drain/queue_move.h"
#include "broker/links/transfer/boot_id.h"
#include "protocol/base/text.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <iterator>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr int kExitSignal = 128;
/// Progress lines have this interval if the output is not a terminal.
constexpr Milliseconds kLineInterval{10'000};
constexpr int kDrainPollMs = 50;
constexpr std::size_t kRecordNameBytesMax = 200;

std::atomic<int> caught_signal{0};
static_assert(std::atomic<int>::is_always_lock_free);

/// While this object lives, SIGINT and SIGTERM request an orderly stop.
class CaughtSignals {
public:
    CaughtSignals() {
        caught_signal = 0;
        struct sigaction action{};
        action.sa_handler = [](int number) { caught_signal = number; };
        ::sigaction(SIGINT, &action, &interrupt_);
        ::sigaction(SIGTERM, &action, &terminate_);
    }
    CaughtSignals(const CaughtSignals&) = delete;
    CaughtSignals& operator=(const CaughtSignals&) = delete;
    ~CaughtSignals() {
        ::sigaction(SIGINT, &interrupt_, nullptr);
        ::sigaction(SIGTERM, &terminate_, nullptr);
    }

private:
    struct sigaction interrupt_{};
    struct sigaction terminate_{};
};

/// Shows progress: one updated line in a terminal, and periodic lines elsewhere.
class MoveProgress {
public:
    MoveProgress(std::ostream& out, bool wanted, const Clock& clock)
        : out_(out), wanted_(wanted), terminal_(::isatty(STDERR_FILENO) == 1), clock_(clock) {}

    void begin(const std::string& queue) {
        queue_ = shown_lines(queue);
        begun_at_ = shown_at_ = clock_.now().monotonic;
    }
    void show(const MoveCounts& counts) {
        const Milliseconds now = clock_.now().monotonic;
        if (!wanted_ || (!terminal_ && now - shown_at_ < kLineInterval)) return;
        shown_at_ = now;
        const auto ms =
            std::max<std::uint64_t>(1, static_cast<std::uint64_t>((now - begun_at_).count()));
        out_ << (terminal_ ? "\r" : "")
             << fmt::format(
                    "{}: {} moved, {} per second, {} left",
                    queue_,
                    counts.moved,
                    counts.moved * 1000 / ms,
                    counts.left)
             << (terminal_ ? "\033[K" : "\n") << std::flush;
        moving_ = terminal_;
    }
    /// Erases the progress line before other output.
    void end_line() {
        if (std::exchange(moving_, false)) out_ << "\r\033[K" << std::flush;
    }

private:
    std::ostream& out_;
    const bool wanted_;
    const bool terminal_;
    const Clock& clock_;
    std::string queue_;
    Milliseconds begun_at_{0};
    Milliseconds shown_at_{0};
    bool moving_ = false;
};

/// A queue of this broker, from list_queues.
struct QueueHere {
    std::string name;
    /// The queue is skipped for this reason, unless it is empty.
    std::string fault;
    bool is_auto_delete = false;
};

std::string fault_of_queue(const json::object& row) {
    if (cell_text(row.at("exclusive")) == "true")
        return "it is exclusive here: only the connection that declared it may use it";
    if (cell_text(row.at("arguments")).find("\"x-queue-type\",\"stream\"") != std::string::npos)
        return "it is a stream: acknowledging removes nothing there, so it cannot be moved";
    return {};
}

boost::system::result<std::vector<QueueHere>, ControlFailure> queues_here(
    VerbContext& context, const std::string& vhost, const Regex& pattern) {
    const json::object args{
        {"columns", json::array{"name", "exclusive", "auto_delete", "arguments"}}};
    const auto rows = context.client.ask(
        "POST /ctl/list/queues/" + percent_encoded(vhost), args, kDefaultTimeout);
    if (rows.has_error() && rows.error().status == 404)
        return ControlFailure{fmt::format("Virtual host '{}' does not exist", vhost), kExitData};
    if (rows.has_error()) return rows.error();
    std::vector<QueueHere> out;
    if (!rows->is_array()) return out;
    for (const json::value& row : rows->get_array()) {
        const json::object& columns = row.get_object();
        const std::string name = cell_text(columns.at("name"));
        // The stores of MQTT are listed as queues, but no client can consume them.
        if (is_table_name(name)) continue;
        if (!pattern.find_in(name).value_or(false)) continue;
        out.push_back(
            {name, fault_of_queue(columns), cell_text(columns.at("auto_delete")) == "true"});
    }
    return out;
}

/// Each old broker has its own file, because a message from another one is not a duplicate.
std::filesystem::path record_file(const std::filesystem::path& data_dir, const AmqpUrl& from) {
    Bytes name = fmt::format("drain-{}-{}-{}", from.host, from.port, from.virtual_host);
    for (char& c : name)
        if (!std::isalnum(static_cast<unsigned char>(c)) && c != '.') c = '-';
    return data_dir / (name.substr(0, kRecordNameBytesMax) + ".moved");
}

/// Returns an empty string if the old broker's queue has no messages.
std::string describe_rest(const amqp::QueueDeclareOk& state) {
    if (state.consumer_count > 0)
        return fmt::format(
            "{} other consumers read it in the old broker, and may hold messages; stop them, and "
            "drain again",
            state.consumer_count);
    if (state.message_count == 0) return {};
    return fmt::format(
        "{} messages have arrived in the old broker since; drain again", state.message_count);
}

/// Holds the state of one drain.
class DrainRun {
public:
    DrainRun(VerbContext& context, DrainConnections& connections, MovedRecord& record)
        : context_(context),
          connections_(connections),
          record_(record),
          progress_(context.err, !context.options.no_banner(), clock_) {
        if (context.options.timeout && *context.options.timeout != kNoTimeout)
            end_at_ = clock_.now().monotonic + *context.options.timeout;
    }

    int run(const std::vector<QueueHere>& queues) {
        bool settled = true;
        for (const QueueHere& queue : queues) {
            if (!queue.fault.empty()) {
                note(queue.name, queue.fault);
                left_behind_ = true;
                continue;
            }
            const Result<MoveOutcome> outcome = move(queue.name, queue.is_auto_delete);
            if (outcome.has_error()) {
                progress_.end_line();
                context_.err << fmt::format(
                    "Error:\n{}\nWhat was not confirmed here is still in the old broker. Run the "
                    "same command again to continue.\n",
                    shown_lines(outcome.error().message));
                print();
                return kExitUnavailable;
            }
            settled = outcome->settled;
            if (!settled || outcome->end == MoveEnd::stopped) break;
        }
        if (settled && !stopped()) count_again();
        // A clean close proves that the old broker has processed all acknowledgements.
        if (settled && connections_.close_there().has_value()) record_.clear();
        print();
        if (stopped()) {
            context_.err << "Stopped. Run the same command again to continue.\n";
            return caught_signal != 0 ? kExitSignal + caught_signal : kExitTimeout;
        }
        return left_behind_ ? kExitUnavailable : 0;
    }

private:
    Result<MoveOutcome> move(const std::string& queue, bool is_auto_delete) {
        progress_.begin(queue);
        QueueMove move(
            connections_,
            record_,
            {[this] { return stopped(); },
             [this](const MoveCounts& counts) { progress_.show(counts); }},
            queue,
            is_auto_delete);
        Result<MoveOutcome> outcome = move.run();
        const MoveCounts& counts = move.counts();
        if (outcome.has_error() || outcome->end != MoveEnd::missing)
            rows_.push_back(
                json::object{
                    {"name", queue}, {"moved", counts.moved}, {"moved_again", counts.marked}});
        if (outcome.has_error()) return outcome;
        if (outcome->end == MoveEnd::missing) note(queue, "the old broker has no such queue");
        if (outcome->end == MoveEnd::passed_over || outcome->end == MoveEnd::refused) {
            note(queue, outcome->reason);
            left_behind_ = true;
        }
        if (outcome->end == MoveEnd::emptied) emptied_.push_back(queue);
        return outcome;
    }

    /// A queue may have got messages since its turn. AMQP does not count those that consumers hold.
    void count_again() {
        for (const std::string& queue : emptied_) {
            const auto reply = connections_.call(
                connections_.there(), amqp::QueueDeclare{.queue = queue, .passive = true});
            if (reply.has_error() && reply.error().kind == ErrorKind::not_found) continue;
            const std::string rest = reply.has_error()
                                         ? "it cannot be counted: " + reply.error().message
                                         : describe_rest(std::get<amqp::QueueDeclareOk>(*reply));
            if (rest.empty()) continue;
            note(queue, rest);
            left_behind_ = true;
        }
    }

    bool stopped() const {
        return caught_signal != 0 || (end_at_ && clock_.now().monotonic >= *end_at_);
    }
    void note(const std::string& queue, const std::string& text) {
        progress_.end_line();
        context_.err << shown_lines(fmt::format("queue '{}': {}\n", queue, text));
    }
    void print() {
        progress_.end_line();
        print_rows(context_.out, rows_, {"name", "moved", "moved_again"}, context_.options);
    }

    VerbContext& context_;
    DrainConnections& connections_;
    MovedRecord& record_;
    SystemClock clock_;
    MoveProgress progress_;
    std::optional<Milliseconds> end_at_;
    json::array rows_;
    std::vector<std::string> emptied_;
    bool left_behind_ = false;
};

/// Waits until a killed drain's connection has ended, so that its messages are enqueued first.
std::optional<ControlFailure> await_end_of_last(VerbContext& context, const std::string& user) {
    while (caught_signal == 0) {
        LVT_TRY_ASSIGN(
            const auto rows,
            context.client.ask(
                "POST /ctl/list/connections", {{"columns", json::array{"user"}}}, kDefaultTimeout));
        const json::array none;
        const json::array& all = rows.is_array() ? rows.get_array() : none;
        const bool there = std::any_of(all.begin(), all.end(), [&](const json::value& row) {
            return cell_text(row.get_object().at("user")) == user;
        });
        if (!there) break;
        ::poll(nullptr, 0, kDrainPollMs);
    }
    return std::nullopt;
}

Result<void> connect_here(
    DrainConnections& connections, const CtlOptions& options, const Bytes& user,
    const Bytes& vhost) {
    LVT_TRY_ASSIGN(OwnedFd socket, connect_control_socket(options.data_dir));
    AmqpUrl url;
    url.user = user;
    url.virtual_host = vhost;
    url.heartbeat = 0;
    return connections.open_here(std::move(socket), url);
}

std::optional<ArgumentFault> check_drain(const CtlOptions& options) {
    const auto from = options.given.find("from");
    if (from == options.given.end())
        return ArgumentFault{
            "--from amqp://USER:PASSWORD@HOST:PORT/VHOST has to name the old broker"};
    const Result<AmqpUrl> url = parse_amqp_url(from->second);
    if (url.has_error()) return ArgumentFault{"--from: " + url.error().message};
    const Result<Regex> pattern = Regex::parse(options.value_or("queue", ""));
    if (pattern.has_error()) return ArgumentFault{"--queue: " + pattern.error().message};
    return std::nullopt;
}

int run_drain(VerbContext& context) {
    const CtlOptions& options = context.options;
    const AmqpUrl from = *parse_amqp_url(options.given.at("from"));
    const Bytes vhost = options.vhost_given ? options.vhost : from.virtual_host;
    const Regex pattern = *Regex::parse(options.value_or("queue", ""));
    context.banner(
        fmt::format(
            "Moving messages from {}:{} into vhost '{}' of node {} ...",
            from.host,
            from.port,
            vhost,
            context.node));
    const auto queues = queues_here(context, vhost, pattern);
    if (queues.has_error()) return complain(context, queues.error());
    if (queues->empty()) {
        return complain(
            context,
            {fmt::format(
                 "vhost '{}' has no such queue here. Import the old broker's definitions first: "
                 "leveret ctl import_definitions FILE",
                 vhost),
             kExitData});
    }
    const CaughtSignals signals;
    DrainConnections connections;
    const Result<void> there = connections.open_there(from);
    if (there.has_error())
        return complain(context, {"the old broker: " + there.error().message, kExitUnavailable});
    Result<MovedRecord> record = MovedRecord::open(record_file(options.data_dir, from), boot_id());
    if (record.has_error()) return complain(context, {record.error().message, kExitUnavailable});
    const std::string user = fmt::format("drain of {}:{}", from.host, from.port);
    if (const auto failure = await_end_of_last(context, user)) return complain(context, *failure);
    const Result<void> here = connect_here(connections, options, user, vhost);
    if (here.has_error()) return complain(context, {here.error().message, kExitUnavailable});
    return DrainRun(context, connections, *record).run(*queues);
}

constexpr CtlVerb kDrainVerbs[] = {
    {{"drain", "--from <amqp url> [--queue <pattern>] [--vhost <vhost>]", 0, 0, "from queue"},
     {VerbGroup::data,
      "Moves the messages that wait in another broker into the same queues here",
      "--from amqp://guest:guest@old-broker:5672 --queue '^jobs'"},
     "",
     {.run = run_drain, .check = check_drain}},
};

}  // namespace

std::span<const CtlVerb> drain_verbs() { return kDrainVerbs; }

}  // namespace lvt::broker
