#include "broker/app/process/doctor.h"

#include "broker/amqp_client/server_greeting.h"
#include "broker/config/feature.h"
#include "broker/config/host/data_dir.h"
#include "broker/config/host/machine.h"
#include "broker/config/values.h"
#include "broker/ctl/control_client.h"
#include "broker/member/cluster_server.h"
#include "broker/net/accept/listener.h"
#include "broker/net/io/event_loop.h"
#include "broker/net/tls/tls_context.h"
#include "broker/node/data_directory.h"
#include "broker/node/startup_definitions.h"
#include "protocol/base/random.h"
#include "storage/posix_fs.h"

#include <sys/stat.h>
#include <sys/timex.h>

#include <algorithm>
#include <array>
#include <cstdio>

namespace lvt::broker {
namespace {

using FindingKind = Finding::Kind;

/// A lower limit does not suffice for a few hundred clients and RocksDB's files.
constexpr std::uint64_t kOpenFilesAdvised = 4096;
constexpr Milliseconds kClockTolerance{60'000};
constexpr double kBytesOfGigabyte = 1e9;
/// The index is a Finding::Kind.
constexpr std::array kFindingWords{"ok", "warning", "problem"};

class Silence final : public LogSink {
public:
    void write(LogLevel, std::string_view) override {}
    bool enabled(LogLevel) const override { return false; }
};

struct Port : ConfiguredPort {
    bool amqp = false;
};

std::vector<Port> ports_of(const Config& config) {
    std::vector<Port> all;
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
    Silence log;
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

Finding examine_data_directory(const Config& config) {
    if (const Result<void> writable = check_data_directory(config.data_dir); writable.has_error())
        return {FindingKind::problem, writable.error().message};
    const Result<Volume> volume = volume_of(config.data_dir);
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

/// Loads the certificates and keys of the TLS ports without which the broker does not start.
void examine_certificates(const Config& config, std::vector<Finding>& findings) {
    const auto load = [&findings](const TlsConfig& tls) {
        Silence log;
        const SystemClock clock;
        const auto context = TlsContext::load(tls, clock, log);
        findings.push_back(
            context.has_value()
                ? Finding{FindingKind::ok, tls.key + ": the certificate and its key can be used"}
                : Finding{FindingKind::problem, context.error().message});
    };
    if (!config.tls_listeners.empty()) load(config.tls);
    for_each_http_ports(config, [&load](const std::string&, const HttpPorts& ports) {
        if (ports.tls_listener) load(ports.tls);
    });
}

Finding examine_definitions(const Config& config) {
    Silence log;
    SystemRandom random;
    const auto files = read_startup_definitions(config, nullptr, PasswordRule(), random, log);
    if (files.has_value()) return {FindingKind::ok, "load_definitions: the files can be read"};
    // The broker skips a faulty file that no setting names.
    const bool stops_start = !config.definitions_are_unnamed;
    return {stops_start ? FindingKind::problem : FindingKind::warning, files.error().message};
}

/// Detects a clock that is behind: no existing file may have been written in the future.
Finding examine_clock(const Config& config) {
    const Milliseconds now = SystemClock{}.now().wall;
    for (const std::filesystem::path& path :
         {std::filesystem::path{"/proc/self/exe"}, config.data_dir / "journal", config.data_dir}) {
        struct stat status {};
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

}  // namespace

std::vector<Finding> examine(const Config& config) {
    std::vector<Finding> findings;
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
    if (!config.data_dir.empty()) findings.push_back(examine_data_directory(config));
    examine_certificates(config, findings);
    if (!config.load_definitions.empty()) findings.push_back(examine_definitions(config));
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
    return std::any_of(findings.begin(), findings.end(), [](const Finding& one) {
        return one.kind == FindingKind::problem;
    });
}

}  // namespace lvt::broker
