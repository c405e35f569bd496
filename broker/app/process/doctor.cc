#include "broker/app/process/doctor.h"

#include "broker/amqp_client/server_greeting.h"
#include "broker/app/application.h"
#include "broker/app/process/access_findings.h"
#include "broker/app/process/finding.h"
#include "broker/app/process/scratch_directory.h"
#include "broker/app/process/tls_faults.h"
#include "broker/app/services/directory_origin.h"
#include "broker/config/budgets.h"
#include "broker/config/config.h"
#include "broker/config/feature.h"
#include "broker/config/host/data_dir.h"
#include "broker/config/host/machine.h"
#include "broker/config/load/load_config.h"
#include "broker/config/values.h"
#include "broker/core/api/nested_json.h"
#include "broker/core/topology/argument_rules.h"
#include "broker/core/topology/policy.h"
#include "broker/core/topology/queue_arguments.h"
#include "broker/ctl/control_client.h"
#include "broker/management/json/definitions.h"
#include "broker/management/json/link_parameters.h"
#include "broker/member/cluster_server.h"
#include "broker/net/accept/listener.h"
#include "broker/net/io/event_loop.h"
#include "broker/node/data_directory.h"
#include "broker/node/standalone.h"
#include "protocol/base/json_fields.h"
#include "protocol/base/log_text.h"
#include "protocol/base/random.h"
#include "storage/durable_file.h"
#include "storage/posix_fs.h"

#include <boost/json/serialize.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <sys/timex.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <set>
#include <vector>

namespace lvt::broker {
namespace {

using FindingKind = Finding::Kind;

constexpr Milliseconds kExportTimeout{10'000};

/// Examines the definitions of a running broker for what this version would refuse or treat
/// differently, so that an operator learns of it before the restart.
class DefinitionExaminer {
public:
    explicit DefinitionExaminer(std::vector<Finding>& findings) : findings_(findings) {}

    void operator()(const PutQueue& queue) {
        note_limits(make_queue_settings(queue.arguments, {}));
        if (!find_deduplication_key(queue.arguments)) return;
        const amqp::QueueDeclare declare{
            .durable = queue.durable,
            .auto_delete = queue.auto_delete,
            .arguments = queue.arguments};
        if (const auto valid = check_queue_arguments(declare, queue.name, queue.vhost);
            valid.has_error())
            refuse("queue", queue.name, valid.error().text);
    }
    void operator()(const PutExchange& exchange) {
        has_sources_ |= exchange.type == "x-delayed-message";
        if (const auto key = find_deduplication_key(exchange.arguments))
            refuse("exchange", exchange.name, fmt::format("only queues take '{}'", *key));
    }
    void operator()(const PutPolicy& policy) {
        note_limits(make_queue_settings({}, policy.definition));
        if (const Bytes fault = fault_in_new_policy(policy); !fault.empty())
            refuse("policy", policy.name, fault);
    }
    void operator()(const PutGlobalParameter& stored) {
        const std::optional<VhostParameter> link = vhost_parameter(stored.name);
        if (!link) return;
        const auto change = change_link_parameter(*link, parse_nested_json(stored.value), nullptr);
        if (!change || change->unsupported.empty()) return;
        findings_.push_back(
            {Finding::Kind::warning,
             fmt::format(
                 "{} '{}' in vhost '{}' stays, but will not run: {}",
                 link->component,
                 log_text(link->name),
                 log_text(link->vhost),
                 change->unsupported)});
    }
    template <class Other>
    void operator()(const Other& /*command*/) {}

    void finish() {
        if (!has_sources_ || !has_rejecting_queues_) return;
        findings_.push_back(
            {Finding::Kind::warning,
             "dead letters and delayed messages wait on disk while their target is full and has "
             "reject-publish or reject-publish-dlx. Give a target that nobody consumes drop-head"});
    }

private:
    void note_limits(const QueueSettings& settings) {
        has_sources_ |= settings.dead_letter_exchange.has_value();
        has_rejecting_queues_ |= settings.overflow != Overflow::drop_head;
    }
    void refuse(ByteView kind, ByteView name, ByteView reason) {
        findings_.push_back(
            {Finding::Kind::problem,
             fmt::format(
                 "{} '{}' stays, but declaring or importing it again will fail: {}",
                 kind,
                 log_text(name),
                 log_text(reason, kLogLineMax))});
    }

    std::vector<Finding>& findings_;
    /// There are dead letters or delayed messages.
    bool has_sources_ = false;
    bool has_rejecting_queues_ = false;
};

/// Finds nothing unless a broker runs on the directory.
void examine_running_definitions(const Config& config, std::vector<Finding>& findings) {
    Result<ControlClient> client =
        ControlClient::connect(config.data_dir, config.management.path_prefix);
    if (client.has_error()) return;
    const auto exported = client->ask("GET /definitions", {}, kExportTimeout);
    if (exported.has_error()) return;
    SystemRandom random;
    const Result<ReadDefinitions> definitions =
        read_definitions(boost::json::serialize(*exported), "/", random);
    if (definitions.has_error()) return;
    DefinitionExaminer examiner(findings);
    for (const MetadataCommand& command : definitions->commands) std::visit(examiner, command);
    examiner.finish();
}

/// A lower limit does not suffice for a few hundred clients and RocksDB's files.
constexpr std::uint64_t kOpenFilesAdvised = 4096;
constexpr Milliseconds kClockTolerance{60'000};
constexpr Milliseconds kStatusTimeout{10'000};
constexpr std::uint64_t kNodeStateBytesMax = std::uint64_t{16} * 1024 * 1024;
constexpr double kBytesOfGigabyte = 1e9;
/// The index is a Finding::Kind.
constexpr std::array kFindingWords{"ok", "warning", "problem"};

/// Turns the warnings of a start into findings.
class WarningCollector final : public LogSink {
public:
    explicit WarningCollector(std::vector<Finding>& findings) : findings_(findings) {}

    void write(LogLevel level, std::string_view line) override {
        if (enabled(level) && std::ranges::count(findings_, line, &Finding::text) == 0)
            findings_.push_back({FindingKind::warning, std::string(line)});
    }
    bool enabled(LogLevel level) const override { return level >= LogLevel::warning; }

private:
    std::vector<Finding>& findings_;
};

bool is_problem(const Finding& finding) { return finding.kind == FindingKind::problem; }

struct Port : ConfiguredPort {
    bool amqp = false;
};

std::vector<Port> ports_of(const Config& config) {
    std::vector<Port> all;
    all.reserve(config.listeners.size() + config.tls_listeners.size());
    for (const ListenAddress& one : config.listeners)
        all.push_back({{"listeners.tcp.default", one}, true});
    for (const ListenAddress& one : config.tls_listeners)
        all.push_back({{"listeners.ssl.default", one}});
    for (const Feature* const feature : features())
        for (const ConfiguredPort& port : ports_of(*feature, config)) all.push_back({port});
    // A blank node can start without a listener that only its secret implies.
    if (wants_cluster(config) &&
        (!config.cluster_listener_is_implied || belongs_to_cluster(config.data_dir))) {
        ListenAddress peers{"::", ClusterServer::kPeerPort};
        const auto given = config.cluster_formation.find("cluster.listener");
        if (given == config.cluster_formation.end() ||
            parse_listen_address(given->second, peers).empty())
            all.push_back({{"cluster.listener", peers}});
    }
    return all;
}

/// Binds the port for a moment, as the broker will.
Finding examine_port(const Port& port) {
    EventLoop loop;
    NullLogSink log;
    const SystemClock clock;
    const ListenerOptions options{
        .host = port.address.host, .port = port.address.port, .late = true};
    const auto listener = Listener::bind(options, loop, clock, log);
    if (listener.has_value())
        return {FindingKind::ok, fmt::format("port {} is free", port.address.port)};
    std::string text = listener.error().message;
    if (port.amqp)
        if (const Result<Bytes> server = server_greeting(port.address.port); server.has_value())
            text += fmt::format(". It answers as {}", *server);
    return {
        FindingKind::problem, fmt::format("{}. Stop it, or set another port ({})", text, port.key)};
}

/// A running broker has its ports, and a member listens on them only later, so binding cannot tell.
void examine_shared_ports(const std::vector<Port>& ports, std::vector<Finding>& findings) {
    const auto is_any = [](const std::string& host) { return host == "::" || host == "0.0.0.0"; };
    for (auto one = ports.begin(); one != ports.end(); ++one) {
        const ListenAddress& own = one->address;
        const auto earlier = std::find_if(ports.begin(), one, [&](const Port& other) {
            const ListenAddress& its = other.address;
            return other.key != one->key && its.port == own.port &&
                   (its.host == own.host || is_any(its.host) || is_any(own.host));
        });
        if (own.port != 0 && earlier != one)
            findings.push_back(
                {FindingKind::problem,
                 fmt::format("{} and {} both have port {}", earlier->key, one->key, own.port)});
    }
}

/// The only member of a cluster can continue as a standalone broker, but no other member can.
bool has_other_members(const std::filesystem::path& data_dir) {
    storage::PosixFs files;
    const auto bytes = storage::peek_file(files, data_dir / "cluster" / "node", kNodeStateBytesMax);
    if (bytes.has_error() || !*bytes) return false;
    const Result<cluster::NodeState> state = cluster::NodeState::decode(**bytes);
    return state.has_value() && state->cluster && !is_only_member(*state);
}

Finding examine_data_directory(const Config& config) {
    if (const Result<void> writable = check_data_directory(config.data_dir); writable.has_error())
        return {FindingKind::problem, writable.error().message};
    const Result<Volume> volume = data_volume_of(config);
    if (volume.has_error()) return {FindingKind::problem, volume.error().message};
    const std::string text = fmt::format(
        "data directory {}: {:.1f} GB are free",
        config.data_dir.string(),
        static_cast<double>(volume->free_bytes) / kBytesOfGigabyte);
    if (storage::PosixFs().free_inodes(config.data_dir) == 0u)
        return {FindingKind::problem, text + ", but no inodes: delete other files on its volume"};
    if (volume->free_bytes >= config.disk_free_limit_bytes) return {FindingKind::ok, text};
    return {
        FindingKind::problem,
        text + fmt::format(
                   ", less than disk_free_limit ({} bytes): publishers will be blocked",
                   config.disk_free_limit_bytes)};
}

/// Returns the part of a version that all nodes of a cluster must share, such as "0.6".
std::string_view minor_version(std::string_view version) {
    return version.substr(0, version.rfind('.'));
}

/// Returns true if a broker of another version runs on the directory.
bool runs_another_version(const std::filesystem::path& data_dir) {
    Result<ControlClient> client = ControlClient::connect(data_dir);
    if (client.has_error()) return false;
    const auto status = client->ask("GET /ctl/status", {}, kStatusTimeout);
    if (status.has_error()) return status.error().status == 404;
    const std::string running = string_field(*status, "leveret_version");
    return minor_version(running) != minor_version(LEVERET_VERSION);
}

Finding examine_members(const Config& config) {
    return {
        runs_another_version(config.data_dir) ? FindingKind::warning : FindingKind::ok,
        fmt::format(
            "this node works only with members of version {}: for an upgrade, stop all nodes "
            "before you start any",
            minor_version(LEVERET_VERSION))};
}

/// Runs the real start on an empty directory, because it must not change the broker's own.
Finding examine_start(ApplicationOptions options) {
    ScratchDirectory scratch;
    if (const Result<void> made = scratch.create(); made.has_error())
        return {FindingKind::warning, "the start is not tried: " + made.error().message};
    if (!options.config.data_dir.empty()) options.config.data_dir = scratch.path();
    const Result<void> started = Application::rehearse(options);
    if (started.has_error())
        return {
            FindingKind::problem, with_source(started.error(), options.config.settings).message};
    return {FindingKind::ok, "a trial start has loaded the certificates and opened the ports"};
}

AdminReply run_import(NodeParts& node, ChangeDefinitions import) {
    AdminRequest request = std::move(import);
    node.core->administer(AdminId(1), request, node.clock.now());
    for (;;) {
        TurnOutput& output = node.core->end_turn(node.clock.now());
        if (!output.answers.empty()) {
            AdminReply reply = std::move(output.answers.front().reply);
            output.clear();
            return reply;
        }
        output.clear();
        node.core->on_timer(node.clock.now());
    }
}

/// Imports the file as if each virtual host and user that it needs existed, and lists those.
AdminReply run_import_assuming(
    NodeParts& node, const ChangeDefinitions& import, std::set<std::string>& assumed) {
    for (;;) {
        AdminReply reply = run_import(node, import);
        const bool lacks_vhost = reply.outcome == AdminOutcome::no_such_vhost;
        if (!lacks_vhost && reply.outcome != AdminOutcome::no_such_user) return reply;
        const char* const kind = lacks_vhost ? "virtual host" : "user";
        if (!assumed.insert(fmt::format("{} '{}'", kind, reply.text)).second) return reply;
        ChangeDefinitions missing;
        if (lacks_vhost)
            missing.commands.emplace_back(PutVhost{reply.text});
        else
            missing.commands.emplace_back(PutUser{reply.text, {}, {}});
        (void)run_import(node, std::move(missing));
    }
}

/// Imports the files into a core in memory, which has no ports and runs no links.
Finding examine_definitions(ApplicationOptions options) {
    const bool has_definitions =
        holds_data(options.config.data_dir) || wants_cluster(options.config);
    options.config.data_dir.clear();
    NodeParts node(std::move(options), [](const Error&) {});
    if (node.make_core(1).has_error() || node.recover().has_error())
        return {FindingKind::warning, "load_definitions: the import is not tried"};
    auto files = read_startup_definitions(
        node.config, node.core->topology(), node.passwords, node.random, node.log);
    if (files.has_error())
        return {FindingKind::problem, with_source(files.error(), node.config.settings).message};
    std::set<std::string> assumed;
    for (const DefinitionFile& file : *files) {
        const AdminReply reply = has_definitions ? run_import_assuming(node, file.import, assumed)
                                                 : run_import(node, file.import);
        if (reply.outcome == AdminOutcome::done) continue;
        const std::string text = fmt::format("{}: {}", file.path, fault_of_import(reply));
        if (!has_definitions || reply.outcome != AdminOutcome::not_found)
            return {FindingKind::problem, text};
        return {FindingKind::warning, text + " (the definitions that the broker has are not read)"};
    }
    if (assumed.empty()) return {FindingKind::ok, "load_definitions: the files can be imported"};
    return {
        FindingKind::warning,
        fmt::format(
            "load_definitions: the files can be imported if the broker has {}",
            fmt::join(assumed, ", "))};
}

/// The broker creates the file and its directories, so the nearest existing one must be writable.
Finding examine_log_file(const std::filesystem::path& file) {
    std::error_code error;
    std::filesystem::path there = std::filesystem::absolute(file, error);
    const bool exists = std::filesystem::exists(there, error);
    while (!std::filesystem::exists(there, error) && there.has_relative_path())
        there = there.parent_path();
    if (std::filesystem::is_directory(there, error) != exists && ::access(there.c_str(), W_OK) == 0)
        return {FindingKind::ok, fmt::format("log.file: {} can be written", file.string())};
    return {FindingKind::problem, fmt::format("log.file: cannot write to {}", file.string())};
}

/// Detects a clock that is behind: no existing file may have been written in the future.
Finding examine_clock(const Config& config) {
    const Milliseconds now = SystemClock{}.now().wall;
    for (const std::filesystem::path& path :
         {std::filesystem::path{"/proc/self/exe"}, config.data_dir / "journal", config.data_dir}) {
        struct stat status{};
        if (::stat(path.c_str(), &status) != 0) continue;
        if (std::chrono::seconds{status.st_mtim.tv_sec} > now + kClockTolerance)
            return {
                FindingKind::problem,
                fmt::format(
                    "the clock is behind: {} was written later than now. Messages expire too late",
                    path.string())};
    }
    timex kernel{};
    if (::adjtimex(&kernel) == TIME_ERROR && (kernel.status & STA_UNSYNC))
        return {FindingKind::warning, "the clock is not synchronized (timedatectl says more)"};
    return {FindingKind::ok, "the clock is synchronized"};
}

Finding examine_open_files() {
    const std::uint64_t most = open_files_max();
    const std::string text = fmt::format("{} files and connections may be open", most);
    if (most >= kOpenFilesAdvised) return {FindingKind::ok, text};
    return {FindingKind::warning, text + ": raise ulimit -n, or LimitNOFILE= of systemd"};
}

void examine_message_size(const Config& config, std::vector<Finding>& findings) {
    const auto setting = std::ranges::find(config.settings, "max_message_size", &Setting::key);
    const bool is_default = setting == config.settings.end() || setting->source == "default";
    if (!is_default || config.max_message_size >= config.compatibility.max_message_size) return;
    findings.push_back(
        {FindingKind::warning,
         fmt::format(
             "messages above {} bytes are rejected, which is a sixteenth of the memory. If clients "
             "send larger ones, add memory or set max_message_size",
             config.max_message_size)});
}

/// A line about one user leaves the others as they are, which its author may not expect.
void examine_loopback_users(const Config& config, std::vector<Finding>& findings) {
    const auto lines = std::ranges::count_if(
        config.settings, [](const Setting& one) { return one.key.starts_with("loopback_users"); });
    if (lines < 2 || !std::ranges::contains(config.loopback_users, "guest")) return;
    findings.push_back(
        {FindingKind::warning,
         "guest can log in only from this machine; loopback_users.guest = false changes that"});
}

/// Tries what a start does with the settings and the files that they name.
void examine_settings(const Config& config, bool binds_free_ports, std::vector<Finding>& findings) {
    examine_shared_ports(ports_of(config), findings);
    if (!config.data_dir.empty() && !wants_cluster(config) && !awaits_reset(config.data_dir) &&
        has_other_members(config.data_dir))
        findings.push_back(
            {FindingKind::problem,
             "cluster.listener: the data directory belongs to a node of a cluster; the key must be "
             "set"});
    WarningCollector warnings(findings);
    const SystemClock clock;
    RecentLog log(warnings, clock);
    ApplicationOptions options;
    options.config = config;
    options.config.binds_free_ports = binds_free_ports || std::ranges::any_of(findings, is_problem);
    options.log = &log;
    if (!config.log.file.empty() && config.log.file_level)
        findings.push_back(examine_log_file(config.log.file));
    findings.push_back(examine_start(options));
    std::vector<std::string> faults{findings.back().text};
    if (is_problem(findings.back())) add_tls_faults(config, faults);
    for (std::string& one : std::span(faults).subspan(1))
        findings.push_back({FindingKind::problem, std::move(one)});
    if (!config.load_definitions.empty()) findings.push_back(examine_definitions(options));
}

}  // namespace

std::vector<std::string> faults_of_start(const Config& config) {
    std::vector<Finding> findings;
    examine_settings(config, true, findings);
    std::vector<std::string> faults;
    for (const Finding& one : findings)
        if (is_problem(one)) faults.push_back(one.text);
    return faults;
}

void add_faults_of_files(const Config& config, std::vector<std::string>& faults) {
    add_tls_faults(config, faults);
    const auto add = [&faults](const Finding& finding) {
        // The start words its error differently, but names the same key or file first.
        const std::string subject = finding.text.substr(0, finding.text.find(' '));
        const auto names_it = [&](const std::string& one) { return one.starts_with(subject); };
        if (is_problem(finding) && std::ranges::none_of(faults, names_it))
            faults.push_back(finding.text);
    };
    if (!config.log.file.empty() && config.log.file_level) {
        Finding finding = examine_log_file(config.log.file);
        finding.text = with_source({ErrorKind::invalid, finding.text}, config.settings).message;
        add(finding);
    }
    if (config.load_definitions.empty()) return;
    NullLogSink nowhere;
    const SystemClock clock;
    RecentLog log(nowhere, clock);
    add(examine_definitions({.config = config, .log = &log}));
}

bool waits_for_peers(const Config& config) {
    const auto names_peers = [](const auto& one) {
        return one.first == "cluster_formation.peer_discovery_backend" ||
               one.first.starts_with("cluster_formation.classic_config.nodes");
    };
    return wants_cluster(config) &&
           (config.target_cluster_size > 1 || has_other_members(config.data_dir) ||
            std::ranges::any_of(config.cluster_formation, names_peers));
}

std::vector<Finding> examine(const Config& config, bool isolated) {
    std::vector<Finding> findings;
    findings.reserve(config.warnings.size());
    for (const std::string& warning : config.warnings)
        findings.push_back({FindingKind::warning, warning});
    const bool runs =
        !config.data_dir.empty() && ControlClient::connect(config.data_dir).has_value();
    if (runs)
        findings.push_back(
            {FindingKind::ok,
             fmt::format("a broker runs on {}: it has its ports", config.data_dir.string())});
    else
        for (const Port& port : ports_of(config))
            if (port.address.port != 0) findings.push_back(examine_port(port));
    examine_settings(config, runs, findings);
    examine_loopback_users(config, findings);
    if (!config.data_dir.empty()) findings.push_back(examine_data_directory(config));
    if (isolated && !wants_cluster(config) && may_be_copy(config.data_dir))
        findings.push_back(
            {FindingKind::warning,
             "with --isolated, the shovels and federation links of a copied data directory wait "
             "until you restart them"});
    if (!config.data_dir.empty() && has_other_members(config.data_dir))
        findings.push_back(examine_members(config));
    if (runs) examine_running_definitions(config, findings);
    for (std::string& warning : examine_access(config))
        findings.push_back({FindingKind::warning, std::move(warning)});
    examine_message_size(config, findings);
    findings.push_back(examine_clock(config));
    findings.push_back(examine_open_files());
    return findings;
}

int report(const std::vector<Finding>& findings) {
    for (const Finding& one : findings)
        (void)std::fputs(
            fmt::format("{:<8} {}\n", kFindingWords[static_cast<std::size_t>(one.kind)], one.text)
                .c_str(),
            stdout);
    return std::ranges::any_of(findings, is_problem) ? 1 : 0;
}

}  // namespace lvt::broker
