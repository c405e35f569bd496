#include "broker/app/process/serve.h"

#include "broker/app/application.h"
#include "broker/app/process/background.h"
#include "broker/app/process/doctor.h"
#include "broker/app/process/main_loop.h"
#include "broker/app/process/pid_file.h"
#include "broker/app/process/spdlog_sink.h"
#include "broker/config/load/load_config.h"
#include "protocol/base/log_text.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string_view>

namespace lvt::broker {
namespace {

/// Implements the sd_notify of systemd without its library.
/// Sends `state` ("READY=1") to $NOTIFY_SOCKET; does nothing where there is none.
void notify_service_manager(std::string_view state) {
    const char* const path = std::getenv("NOTIFY_SOCKET");
    sockaddr_un address{};
    if (!path || (path[0] != '/' && path[0] != '@')) return;
    const std::size_t size = std::strlen(path);
    if (size >= sizeof address.sun_path) return;
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path, size);
    if (path[0] == '@') address.sun_path[0] = '\0';  // an abstract address
    const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return;
    const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + size);
    // Nobody to tell is no reason to fail.
    [[maybe_unused]] const ssize_t sent = ::sendto(
        fd,
        state.data(),
        state.size(),
        MSG_NOSIGNAL,
        reinterpret_cast<sockaddr*>(&address),
        length);
    ::close(fd);
}

constexpr int kFailedExitCode = 1;
/// This is EX_SOFTWARE. A service manager restarts the broker after it.
constexpr int kInternalErrorExitCode = 70;

// Not fmt::print, which throws where the stream cannot be written: a full volume, a terminal that has gone.
void print_error(std::string_view text) {
    std::fputs(fmt::format("leveret: {}\n", log_text(text, kLogLineMax)).c_str(), stderr);
}

/// A start ends at its first error. If the configuration is at fault, this looks for further ones.
int complain(const Error& error, const Config& config) {
    std::vector<std::string> faults{with_source(error, config.settings).message};
    if (error.kind == ErrorKind::invalid) add_faults_of_files(config, faults);
    std::ranges::for_each(faults, print_error);
    return exit_code_of(error);
}

ConfigSources sources_of(const ConfigArguments& arguments) {
    ConfigSources sources = arguments.isolated ? ConfigSources{} : process_sources(arguments.file);
    if (arguments.isolated && arguments.file) sources.files.push_back(*arguments.file);
    sources.ephemeral = arguments.ephemeral;
    sources.set = arguments.set;
    if (arguments.data_dir) sources.set.emplace_back("data_dir", arguments.data_dir->string());
    return sources;
}

/// Counts the plugins that RabbitMQ would run for the HTTP API and the metrics. Testcontainers for
/// Rust waits for the count of RabbitMQ's management image, which is four.
int count_plugins(const Config& config) {
    const bool management = config.management.listener || config.management.tls_listener;
    const int own = (management ? 1 : 0) + (config.prometheus.is_served() ? 1 : 0);
    // Both depend on rabbitmq_management_agent and rabbitmq_web_dispatch.
    return own > 0 ? own + 2 : 0;
}

void announce(const Application& application, LogSink& log) {
    // Testcontainers and start scripts wait for these lines of RabbitMQ's log.
    for (const auto& listener : application.listeners())
        log.log(
            LogLevel::info,
            "started {} listener on {}",
            listener->tls() ? "TLS (SSL)" : "TCP",
            listener->name());
    std::string text;
    std::vector<PortDescription> ports = application.describe().ports;
    // The address of the web page comes last.
    std::ranges::stable_partition(ports, [](auto& one) { return !one.scheme.starts_with("http"); });
    for (const PortDescription& port : ports)
        text += fmt::format("listening {}://{}\n", port.scheme, port.address);
    text += fmt::format(
        "Server startup complete; {} plugins started.\n", count_plugins(application.config()));
    std::fputs(text.c_str(), stdout);
    std::fflush(stdout);
    notify_service_manager("READY=1");
}

/// The first line of a log: what runs, on what, and what told it so.
void describe(const Config& config, LogSink& log) {
    std::string files;
    for (const std::filesystem::path& file : config.files)
        files += fmt::format("{}{}", files.empty() ? "" : ", ", file.string());
    log.log(
        LogLevel::info,
        "leveret " LEVERET_VERSION "; data directory: {}; configuration files: {}",
        config.data_dir.empty() ? "none, all is in memory" : config.data_dir.string(),
        files.empty() ? "none" : files);
}

struct Ended {
    int exit_code = 0;
    /// Its data was given up, and it begins anew.
    bool restart = false;
    /// It begins anew in order to set its data aside, and serves clients again at once.
    bool rejoin = false;
};

Ended serve_once(
    Config& config, const ConfigArguments& arguments, SpdlogSink& log, RecentLog& recent_log,
    bool app_stopped, MainLoop& main_loop, Background& background) {
    ApplicationOptions options;
    options.config = config;
    options.log = &recent_log;
    options.control_socket = true;
    options.app_stopped = app_stopped;
    options.isolated = arguments.isolated;
    options.load_config = [&arguments] { return load_process_config(arguments); };
    // Peer discovery learns late that the configuration is wrong.
    std::atomic<int> exit_code{kFailedExitCode};
    std::atomic<bool> rejoin{false};
    options.on_fatal = [&](const Error& error) {
        exit_code = exit_code_of(error);
        // The log may go to a file. Once the caller has returned, this goes to /dev/null.
        if (arguments.detached) print_error(error.message);
        if (!rejoin) main_loop.request_stop();
    };
    options.on_rejoin_requested = [&] {
        rejoin = true;
        main_loop.request_stop();
    };
    options.on_ready = [&main_loop] { main_loop.report_ready(); };
    options.set_log_level = [&log](std::optional<LogLevel> level) { log.set_level(level); };
    options.rotate_logs = [&log] { log.reopen(); };
    options.on_stop_requested = [&main_loop] { main_loop.request_stop(); };
    std::atomic<bool> restart{false};
    options.on_restart_requested = [&] {
        restart = true;
        main_loop.request_stop();
    };
    // The caller may start the other nodes only after this one.
    const bool releases_early = arguments.detached && waits_for_peers(config);
    Result<std::unique_ptr<Application>> application = Application::start(options);
    if (application.has_error()) return {complain(application.error(), config)};
    if (releases_early) background.release_caller();

    main_loop.wait_for_stop(
        [&] {
            background.release_caller();
            announce(**application, recent_log);
        },
        [&] {
            // The other nodes may be started only when `systemctl start` has returned on this one.
            if (!wants_cluster(config)) return;
            notify_service_manager("READY=1");
            background.release_caller();
        });
    const bool rejoins = rejoin;
    if (!restart && !rejoins) notify_service_manager("STOPPING=1");
    (*application)->stop();
    // A restart within the process keeps the ports that plugins have opened or closed.
    config.protocols = (*application)->config().protocols;
    if (rejoins) return {0, true, true};
    if ((*application)->failed()) return {exit_code.load()};
    return {0, restart.load()};
}

}  // namespace

int exit_code_of(const Error& error) {
    if (error.kind == ErrorKind::internal) return kInternalErrorExitCode;
    return error.kind == ErrorKind::invalid ? kConfigExitCode : kFailedExitCode;
}

Result<Config> load_process_config(const ConfigArguments& arguments) {
    return load_config(sources_of(arguments));
}

CheckedConfig check_process_config(const ConfigArguments& arguments) {
    CheckedConfig checked = check_config(sources_of(arguments));
    if (!checked.faults.empty()) add_faults_of_files(checked.config, checked.faults);
    return checked;
}

int print_faults(const std::vector<std::string>& faults) {
    std::ranges::for_each(faults, print_error);
    return kConfigExitCode;
}

int run_serve(const ConfigArguments& arguments) {
    if (arguments.until_input_ends && (::fcntl(STDIN_FILENO, F_GETFL) & O_ACCMODE) == O_WRONLY)
        return print_faults({"--until-stdin-ends: standard input is not open"});
    Background background;
    if (arguments.detached)
        if (const std::optional<int> code = background.begin()) return *code;
    auto [config, faults] = check_process_config(arguments);
    // A member imports its definitions only after the caller has returned.
    if (faults.empty() && arguments.detached && wants_cluster(config))
        add_faults_of_files(config, faults);
    if (!faults.empty()) return print_faults(faults);
    Result<std::unique_ptr<SpdlogSink>> log = SpdlogSink::open(config.log);
    if (log.has_error()) return complain(log.error(), config);
    const SystemClock clock;
    RecentLog recent_log(**log, clock);
    describe(config, recent_log);
    for (const std::string& line : config.warnings) recent_log.write(LogLevel::warning, line);
    // The tests of Testcontainers' modules look for this line of RabbitMQ's log.
    for (const std::filesystem::path& file : config.files)
        recent_log.log(LogLevel::info, "config file(s) : {}", file.string());

    const PidFile pid_file(config.pid_file, recent_log);
    MainLoop main_loop(
        arguments.until_input_ends ? STDIN_FILENO : -1, [&log] { (*log)->reopen(); });
    for (bool app_stopped = false;;) {
        const Ended ended =
            serve_once(config, arguments, **log, recent_log, app_stopped, main_loop, background);
        if (ended.exit_code != 0) pid_file.restore();
        if (!ended.restart) return ended.exit_code;
        app_stopped = !ended.rejoin;
        // A reset makes a standalone node blank, and a blank node with a secret listens for peers.
        if (wants_cluster(config)) continue;
        Result<Config> again = load_process_config(arguments);
        if (again.has_value() && again->cluster_listener_is_implied) config = std::move(*again);
    }
}

}  // namespace lvt::broker
