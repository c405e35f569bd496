#include "broker/app/application.h"

#include "broker/app/cluster/cluster_clock.h"
#include "broker/app/cluster/cluster_server.h"
#include "broker/app/cluster/failure_response.h"
#include "broker/app/cluster/member_replacement.h"
#include "broker/app/cluster/replica_guard.h"
#include "broker/app/cluster/shard_founding.h"
#include "broker/app/control/broker_control.h"
#include "broker/app/control/replica_requests.h"
#include "broker/app/http/management_server.h"
#include "broker/app/http/prometheus_server.h"
#include "broker/app/http/sqs_server.h"
#include "broker/app/node/cluster_recovery.h"
#include "broker/app/node/data_directory.h"
#include "broker/app/node/node_reset.h"
#include "broker/app/node/storage_watch.h"
#include "broker/config/host/descriptor_shares.h"
#include "broker/config/host/machine.h"
#include "broker/core/topology/configured_rules.h"
#include "broker/management/json/global_parameters.h"
#include "broker/transfer/links/link_supervisor.h"
#include "protocol/base/assert.h"

#include <fcntl.h>

#include <algorithm>
#include <cctype>
#include <chrono>

namespace lvt::broker {

namespace {

CoreOptions core_options(
    const ApplicationOptions& node, const Budgets& budgets, const PasswordRule& passwords) {
    const Config& config = node.config;
    CoreOptions options;
    options.durable = !config.data_dir.empty() || node.memory != nullptr;
    options.default_user = config.default_user.name;
    // Without one it cannot log in.
    if (passwords.fault_of(config.default_user.password).empty())
        options.default_pass = config.default_user.password;
    else
        options.default_pass.clear();
    // Definitions bring their own.
    if (config.load_definitions.empty() || config.definitions_are_unnamed ||
        config.keeps_default_user)
        options.default_vhost = config.default_user.vhost;
    else
        options.default_vhost.clear();
    options.default_user_tags = config.default_user.tags;
    options.default_configure = config.default_user.configure;
    options.default_write = config.default_user.write;
    options.default_read = config.default_user.read;
    options.loopback_users = {config.loopback_users.begin(), config.loopback_users.end()};
    options.rules = config.rules;
    options.rules.node_name = config.node_name;
    options.compatibility = config.compatibility;
    options.features = config.features;
    options.node_name = config.node_name;
    options.consumer_timeout = config.consumer_timeout;
    options.close_barrier = config.close_barrier;
    options.slow_start_window = config.slow_start.enabled ? config.slow_start.initial_window : 0;
    options.slow_start_interval = config.slow_start.interval;
    options.poison_returns_max = config.poison_max_returns;
    options.blocked_nack_after = config.blocked_nack_after;
    options.resident_bytes_max = budgets.resident_bytes_max;
    options.unsynced_bytes_max = budgets.unsynced_bytes_max;
    options.unacked_bytes_max = budgets.unacked_bytes_max;
    options.transaction_bytes_max = budgets.transaction_bytes_max;
    options.definition_bytes_max = budgets.definition_bytes_max;
    options.replicate = config.replicate;
    options.leader_locator =
        config.leader_locator.value_or(config.master_locator.value_or(options.leader_locator));
    options.shard_log_bytes_max = budgets.shard_log_bytes_max;
    return options;
}

SessionOptions session_options(const Config& config) {
    SessionOptions options;
    options.product = config.server.product;
    options.version = config.server.version;
    options.compatibility = config.compatibility;
    options.anonymous_user = config.anonymous_user;
    options.anonymous_password = config.anonymous_password;
    options.channel_max = config.channel_max;
    options.consumers_per_channel_max = config.rules.limits.consumers_per_channel;
    options.frame_max = config.frame_max;
    options.heartbeat_s = config.heartbeat_s;
    options.initial_frame_max = config.initial_frame_max;
    options.max_message_size = config.max_message_size;
    options.handshake_timeout = config.handshake_timeout;
    options.login_failure_delay = config.login_failure_delay;
    options.mechanisms = {config.auth_mechanisms.begin(), config.auth_mechanisms.end()};
    return options;
}

SocketOptions socket_options(const Config& config) {
    return {
        config.tcp.nodelay,
        config.tcp.sndbuf,
        config.tcp.recbuf,
        config.tcp_user_timeout,
        config.tcp.linger_s};
}

LaneOptions lane_options(const Config& config, LaneIndex index) {
    LaneOptions options;
    options.index = index;
    options.on_core_thread = config.io_threads == 0;
    options.session = session_options(config);
    options.socket = socket_options(config);
    return options;
}

/// The configuration's name of the n-th listener: the n-th key with that prefix that was set.
std::string listener_key(const Config& config, const std::string& prefix, std::size_t index) {
    std::vector<std::string> keys;
    for (const Setting& setting : config.settings)
        if (setting.key.starts_with(prefix)) keys.push_back(setting.key);
    return index < keys.size() ? keys[index] : fmt::format("{}{}", prefix, index + 1);
}

}  // namespace

Application::Application(ApplicationOptions options)
    : options_(std::move(options)),
      log_(*options_.log),
      refusals_(log_),
      app_wanted_(!options_.app_stopped) {}

Application::~Application() { stop(); }

Result<std::unique_ptr<Application>> Application::start(ApplicationOptions options) {
    std::unique_ptr<Application> application(new Application(options));
    const Result<void> built = application->build();
    if (built.has_value()) return application;
    const std::filesystem::path& data_dir = options.config.data_dir;
    const Error& error = built.error();
    if (error.kind != ErrorKind::corrupt || !application->cluster_ || !can_set_aside(data_dir))
        return error;
    application.reset();
    // What follows the semicolon is advice for a single broker.
    LVT_TRY(set_aside(data_dir, error.message.substr(0, error.message.find("; ")), *options.log));
    application.reset(new Application(std::move(options)));
    LVT_TRY(application->build());
    return application;
}

Result<void> Application::build() {
    const Config& config = options_.config;
    // A cluster node answers the SQS requests that others forward, even without a port of its own.
    const bool has_sqs = config.sqs.is_served() || ClusterServer::is_wanted(config);
    const std::size_t lanes = std::max(1u, config.io_threads) + (has_sqs ? 2 : 1);
    LVT_TRY(check_data_directory(config.data_dir));
    Result<PasswordRule> passwords = PasswordRule::make(config.password_demand);
    if (passwords.has_error()) return passwords.error();
    passwords_ = std::move(*passwords);
    if (const std::string fault = passwords_.fault_of(config.default_user.password); !fault.empty())
        log_.log(
            LogLevel::warning,
            "default_pass: {}: where '{}' is made now, it cannot log in with a password",
            fault,
            config.default_user.name);
    if (Bytes fault = vhost_defaults_error(config.rules.vhost_defaults); !fault.empty())
        return Error{ErrorKind::invalid, std::move(fault)};
    LVT_TRY(finish_reset(config.data_dir, log_));
    Result<Budgets> budgets = measure_budgets(config);
    if (budgets.has_error()) return std::move(budgets).error();
    budgets_ = std::move(*budgets);
    LVT_TRY(finish_cluster_recovery(config.data_dir, budgets_.store, random_, log_));
    try {
        core_ = std::make_unique<Core>(
            core_options(options_, budgets_, passwords_), lanes, random_, log_);
        core_thread_ = std::make_unique<CoreThread>(
            *core_, message_clock(), [this](Error error) { fail(std::move(error)); });
        LVT_TRY(make_probe());
        LVT_TRY(make_entrance());
        // Bound first: a port that is taken shall not cost a recovery.
        LVT_TRY(bind_listeners());
        LVT_TRY(open_store());
        make_lanes();
        if (cluster_) connect_core();
        make_link_supervisor();
        management_->open(
            *watch_,
            {[this] { return accepting_; },
             [this] { return control_ && control_->under_maintenance(); },
             [this] { return prometheus_listeners(); },
             [this] { return certificates(); },
             [this] { return cluster_status(); },
             members(),
             [this](NodeFacts& facts) { add_storage_problems(facts); },
             [this] { return suspended_; },
             make_replica_requests(
                 *core_,
                 *core_thread_,
                 members(),
                 config.node_name,
                 [this] { return cluster_status(); }),
             links_.get()});
        const auto on_sqs_request = [this](std::size_t bytes) {
            watch_->wake();
            watch_->count_read(bytes);
        };
        if (sqs_) sqs_->open([this] { return accepting_; }, on_sqs_request);
        LVT_TRY(open_control());
        if (!cluster_) LVT_TRY(read_definition_files());
        run();
    } catch (const std::exception& failure) {
        return Error{ErrorKind::io, fmt::format("cannot start: {}", failure.what())};
    }
    return {};
}

Result<void> Application::make_entrance() {
    const Config& config = options_.config;
    admission_ = std::make_unique<AdmissionControl>(config.pre_login_connections_max, clock_, log_);
    if (!config.tls_listeners.empty()) {
        Result<std::shared_ptr<TlsContext>> context = TlsContext::load(config.tls, clock_, log_);
        if (context.has_error()) return context.error();
        tls_ = std::move(*context);
    }
    if (!tls_ && !config.proxy_protocol) return {};
    handshakes_ = std::make_unique<HandshakeThread>(
        HandshakeOptions{
            .timeout = config.tls_handshake_timeout, .login = config.certificate_login},
        *admission_,
        clock_,
        log_,
        [this](Error error) { fail(std::move(error)); });
    return {};
}

Result<void> Application::bind_listeners() {
    LVT_TRY(open_cluster());
    LVT_TRY(bind(options_.config.listeners, false));
    LVT_TRY(bind(options_.config.tls_listeners, true));
    Result<std::unique_ptr<ManagementServer>> management = ManagementServer::bind(
        {options_.config,
         *core_,
         *core_thread_,
         http_loop_,
         message_clock(),
         *options_.log,
         listeners_});
    if (management.has_error()) return management.error();
    management_ = std::move(*management);
    if (options_.config.sqs.is_served() || cluster_) {
        auto sqs = SqsServer::bind(
            {options_.config, *core_, *core_thread_, clock_, log_, lease_observer()});
        if (sqs.has_error()) return std::move(sqs).error();
        sqs_ = std::move(*sqs);
    }
    if (!options_.config.prometheus.is_served()) return {};
    Result<std::unique_ptr<PrometheusServer>> prometheus =
        PrometheusServer::bind(options_.config, clock_, log_);
    if (prometheus.has_error()) return prometheus.error();
    prometheus_ = std::move(*prometheus);
    return {};
}

Result<void> Application::bind(const std::vector<ListenAddress>& addresses, bool tls) {
    const Config& config = options_.config;
    for (std::size_t i = 0; i < addresses.size(); ++i) {
        const ListenAddress& address = addresses[i];
        // The port refuses clients until the node is a member and has imported its definitions.
        const ListenerOptions options{
            address.host,
            address.port,
            std::max(config.tcp.backlog, 1024),
            tls,
            ClusterServer::is_wanted(config) || !config.load_definitions.empty(),
            descriptor_shares(open_files_max()).clients_end,
            socket_options(config)};
        Result<std::shared_ptr<Listener>> listener =
            Listener::bind(options, core_thread_->loop(), clock_, log_);
        if (listener.has_error())
            return Error{
                ErrorKind::invalid,
                fmt::format(
                    "{}: {}",
                    listener_key(config, tls ? "listeners.ssl." : "listeners.tcp.", i),
                    listener.error().message)};
        listeners_.push_back(*listener);
    }
    return {};
}

void Application::make_lanes() {
    const Config& config = options_.config;
    const auto count = static_cast<LaneIndex>(std::max(1u, config.io_threads));
    WatchLimits limits{
        config.memory_limit_bytes,
        config.disk_free_limit_bytes,
        budgets_.disk_reserve_bytes,
        config.data_dir};
    watch_ = std::make_unique<ResourceWatch>(
        std::move(limits),
        core_thread_->loop(),
        clock_,
        log_,
        ResourceWatch::Hooks{
            [this] { return connection_count() > 0; },
            [this](AlarmState alarm) {
                bodies_->set_alarm(alarm.memory);
                core_thread_->call([alarm](Core& core, Time now) { core.on_alarm(alarm, now); });
            },
            [this] {
                bodies_->look();
                check_storage();
            },
            [this] { return store_ && store_->is_full(); }});
    const std::uint64_t of_one = std::max(budgets_.body_bytes_max, config.max_message_size);
    bodies_ = std::make_unique<BodyBudget>(budgets_.body_bytes_max, of_one, [this] {
        for (const auto& lane : lanes_) lane->look_again();
    });
    core_thread_->set_on_growth([this](std::uint64_t bytes) { watch_->count_read(bytes); });
    for (LaneIndex i = 0; i < count; ++i) {
        LaneOptions options = lane_options(config, i);
        options.session.bodies = bodies_.get();
        report_errors_to_kit(options.session);
        options.on_read = [this](std::size_t bytes) { watch_->count_read(bytes); };
        lanes_.push_back(std::make_unique<Lane>(
            std::move(options), *core_thread_, message_clock(), log_, [this](Error error) {
                fail(std::move(error));
            }));
        core_thread_->add_lane(*lanes_.back());
    }
}

Result<void> Application::open_control() {
    if (!options_.control_socket || options_.config.data_dir.empty()) return {};
    Result<std::unique_ptr<BrokerControl>> control = BrokerControl::open(
        options_.config,
        *core_,
        *core_thread_,
        clock_,
        *watch_,
        listeners_,
        *options_.log,
        ControlHooks{
            options_.on_stop_requested,
            [this](std::function<void()> done) { stop_app(std::move(done)); },
            [this] { return start_app(); },
            [this] { return certificates(); },
            [this](OwnedFd socket) { management_->adopt_owner(std::move(socket)); },
            [this](OwnedFd socket) { take_owner(std::move(socket)); },
            [this] { return cluster_status(); },
            [this] { return management_->told_facts(); },
            [this] { return cluster_.get(); },
            [this] { return store_.get(); },
            members(),
            options_.on_restart_requested,
            options_.app_stopped,
            options_.set_log_level,
            options_.rotate_logs,
            [this] { return definitions_ == Definitions::importing || !definition_files_.empty(); },
            [this] { accept_lost_messages(); },
            [this](bool suspended) { return suspend_listeners(suspended); },
            links_.get()});
    if (control.has_error()) return control.error();
    control_ = std::move(*control);
    return {};
}

std::optional<ClusterStatus> Application::cluster_status() const {
    if (!cluster_) return std::nullopt;
    return cluster_->status();
}

void Application::run() {
    for (const auto& lane : lanes_) lane->start();
    if (handshakes_) {
        handshakes_->start([this](Arrival arrival) {
            // What is posted must be copyable.
            auto shared = std::make_shared<Arrival>(std::move(arrival));
            core_thread_->loop().post([this, shared] { hand_over(std::move(*shared)); });
        });
    }
    attach_to_kit();
    core_thread_->start([this] {
        detach_from_kit();
        for (const auto& listener : listeners_) listener->close();
        if (lanes_.front()->is_inline()) lanes_.front()->close_all();
    });
    const std::lock_guard lock(mutex_);
    running_ = true;
    if (cluster_) {
        start_cluster();
    } else {
        core_thread_->loop().post([this] { import_definition_files(); });
    }
    management_->start(control_ || cluster_, [this](Error error) { fail(std::move(error)); });
    if (options_.config.sqs.is_served())
        sqs_->start(management_->memory(), [this](Error error) { fail(std::move(error)); });
    if (!prometheus_) return;
    prometheus_->start(
        {management_->memory(),
         options_.config,
         *core_,
         *core_thread_,
         *watch_,
         clock_,
         log_,
         control_ ? control_->pids()
                  : PidNames::of_process(options_.config.node_name, clock_.now().wall),
         [this] { return cluster_status(); },
         *links_},
        [this](Error error) { fail(std::move(error)); });
}

void Application::accept_connections() {
    accepting_ = true;
    for (const auto& listener : listeners_)
        listener->start([this, from = listener.get()](int fd) { take_connection(*from, fd); });
    broadcast_facts(true);
    links_->check();
    if (control_) control_->on_serving();
}

void Application::take_connection(const Listener& listener, int fd) {
    watch_->wake();
    const bool proxied = options_.config.proxy_protocol;
    Arrival arrival{OwnedFd(fd), listener.accepted_from(), listener.accepted_at(fd)};
    const std::string& source = arrival.remote.address;
    if (proxied && !is_in(options_.config.proxy_trusted, source)) {
        refusals_.write(
            LogLevel::warning,
            fmt::format("{} is no trusted proxy (proxy_protocol.trusted.N); it is closed", source),
            clock_.now().monotonic);
        return;
    }
    if (!proxied) {
        auto admission = admission_->admit(source);
        if (!admission) return;
        arrival.admission = std::move(*admission);
    }
    if (!proxied && !listener.tls()) return hand_over(std::move(arrival));
    handshakes_->take(std::move(arrival), proxied, listener.tls() ? tls_ : nullptr);
}

void Application::take_owner(OwnedFd socket) {
    watch_->wake();
    ::fcntl(socket.get(), F_SETFL, ::fcntl(socket.get(), F_GETFL) | O_NONBLOCK);
    const SocketEnd here{"127.0.0.1", 0, true};
    hand_over({std::move(socket), here, here, nullptr, nullptr, nullptr, true});
}

void Application::hand_over(Arrival&& arrival) {
    if (!accepting_) return;
    lanes_[next_lane_]->advertise(advertised_cluster_name(core_->topology(), options_.config));
    lanes_[next_lane_]->adopt(std::move(arrival));
    next_lane_ = (next_lane_ + 1) % lanes_.size();
}

std::size_t Application::connection_count() const {
    std::size_t count = 0;
    for (const auto& lane : lanes_) count += lane->connection_count();
    return count;
}

void Application::fail(Error error) {
    {
        const std::lock_guard lock(mutex_);
        if (std::exchange(failed_, true)) return;
    }
    log_.log(LogLevel::critical, "the broker stops: {}", error.message);
    core_thread_->loop().stop();
    http_loop_.stop();
    for (const auto& lane : lanes_) lane->stop();
    changed_.notify_all();
    if (options_.on_fatal) options_.on_fatal(std::move(error));
}

bool Application::failed() const {
    const std::lock_guard lock(mutex_);
    return failed_;
}

}  // namespace lvt::broker
