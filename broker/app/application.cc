#include "broker/app/application.h"

#include "broker/amqp/connection.h"
#include "broker/config/feature.h"
#include "broker/core/context/message_clock.h"
#include "broker/core/topology/topology.h"
#include "broker/management/json/definitions.h"
#include "broker/node/set_aside.h"

#include <boost/json/serialize.hpp>
#include <fcntl.h>

#include <algorithm>
#include <utility>

namespace lvt::broker {

Application::Application(ApplicationOptions options)
    : node_(std::move(options), [this](Error error) { fail(std::move(error)); }) {}

Result<std::unique_ptr<Application>> Application::start(const ApplicationOptions& options) {
    const std::filesystem::path& data_dir = options.config.data_dir;
    // A member first restores a damaged file, and then sets its data aside.
    for (int repairs = 0;; ++repairs) {
        std::unique_ptr<Application> application(new Application(options));
        Result<void> built;
        try {
            built = application->build();
        } catch (const std::exception& failure) {
            built = error_of(failure, "cannot start");
        }
        if (built.has_value()) return application;
        const Error& error = built.error();
        const bool is_damaged = error.kind == ErrorKind::corrupt && application->node_.member;
        if (repairs == 2 || !is_damaged || !can_set_aside(data_dir)) return error;
        application.reset();
        LVT_TRY(repair_at_start(data_dir, error, *options.log));
    }
}

Result<void> Application::rehearse(const ApplicationOptions& options) {
    try {
        return Application(options).bind();
    } catch (const std::exception& failure) {
        return error_of(failure, "cannot start");
    }
}

Result<void> Application::bind() {
    const Config& config = node_.config;
    std::vector<const Feature*> wanted;
    std::size_t lanes = std::max(1u, config.io_threads);
    for (const Feature* const one : features()) {
        if (one->socket_routes)
            std::ranges::copy(one->socket_routes(), std::back_inserter(node_.routes));
        if (!one->make_service || (one->is_wanted && !one->is_wanted(node_.options))) continue;
        wanted.push_back(one);
        lanes += one->inner_lanes;
        if (one->routes) std::ranges::copy(one->routes(), std::back_inserter(node_.routes));
    }
    LVT_TRY(node_.make_core(lanes));

    // All ports are bound first, so that a port in use does not cost a recovery.
    LVT_TRY_ASSIGN(node_.member, ClusterMember::bind(node_));
    // A member knows its full name only once it has its port.
    node_.pids = PidNames::of_process(config.node_name, node_.clock.now().wall);
    const ClientPorts::Protocol amqp{"amqp", "listeners", make_amqp_session, config.proxy_protocol};
    LVT_TRY(node_.clients.listen(config.listeners, false, amqp));
    LVT_TRY(node_.clients.listen(config.tls_listeners, true, amqp));
    for (const Feature* const one : wanted)
        LVT_TRY(node_.services.emplace_back(one->make_service(node_))->bind());
    return {};
}

Result<void> Application::build() {
    LVT_TRY(bind());
    LVT_TRY(recover());
    make_watch();
    node_.clients.make_lanes();
    make_operations();
    for (const auto& service : node_.services) service->attach();
    LVT_TRY(open_control());
    if (!node_.member) LVT_TRY(read_definition_files());
    run();
    return {};
}

Result<void> Application::recover() {
    if (node_.member) return node_.member->recover();
    LVT_TRY(node_.recover());
    if (!node_.store) return {};
    return node_.store->start(node_.thread->store_events());
}

void Application::make_watch() {
    const Config& config = node_.config;
    ResourceWatch::Hooks hooks;
    hooks.anyone_connected = [this] { return node_.clients.connection_count() > 0; };
    hooks.on_alarm = [this](AlarmState alarm) {
        if (node_.member) return node_.member->report_alarm(alarm);
        node_.thread->call([alarm](Core& core, Time now) { core.on_alarm(alarm, now); });
    };
    hooks.on_second = [this, origin = Milliseconds()]() mutable {
        // An idle core needs a turn to store a step of the clock.
        const Time now = node_.clock.now();
        if (const Milliseconds before = std::exchange(origin, now.wall - now.monotonic);
            std::chrono::abs(origin - before) > MessageClock::kTolerance)
            node_.thread->call([](Core&, Time) {});
        node_.clients.bodies().on_second();
        if (node_.member) return node_.member->check_storage();
        if (node_.storage_watch) node_.storage_watch->check(node_.clock.now().monotonic);
    };
    hooks.before_check = [this] { node_.core->free_sparse_chunks(); };
    hooks.check_space = [this](std::uint64_t wanted_bytes) { return check_space(wanted_bytes); };
    hooks.unadmitted_bytes = [this] { return node_.clients.bodies().unadmitted_bytes(); };
    hooks.on_memory_short = [this](std::uint64_t excess_bytes, bool persists) {
        node_.thread->call([excess_bytes, persists](Core& core, Time now) {
            core.relieve_memory(excess_bytes, persists, now);
        });
    };
    hooks.on_memory_limit = [this](std::uint64_t watermark) {
        if (const auto bytes = pinned_bytes_max(watermark, node_.budgets.store))
            node_.core->set_pinned_bytes_max(*bytes);
    };
    if (node_.options.is_embedded) {
        hooks.own_bytes = [this] {
            return node_.core->memory_bytes() + (node_.store ? node_.store->memory_bytes() : 0) +
                   node_.clients.bodies().unadmitted_bytes() + node_.http_memory->used_bytes();
        };
    }
    WatchLimits limits{
        config.memory_limit_bytes,
        config.disk_free_limit_bytes,
        node_.budgets.disk_reserve_bytes,
        config.data_dir};
    node_.watch = std::make_unique<ResourceWatch>(
        std::move(limits), node_.thread->loop(), node_.clock, node_.log, std::move(hooks));
    node_.thread->set_on_growth([this](std::uint64_t bytes) { node_.watch->count_read(bytes); });
}

std::optional<std::uint64_t> Application::check_space(std::uint64_t wanted_bytes) {
    if (!node_.store) return std::nullopt;
    // The store knows nothing of replicas. Spill files have no names, so it finds them only in the
    // file system's free space, and not in a directory of a stated size.
    const std::uint64_t others =
        node_.core->replica_disk_bytes() +
        (node_.config.storage.volume_bytes > 0 ? node_.watch->spilled_bytes() : 0);
    std::optional<std::uint64_t> unreserved = node_.store->check_space(wanted_bytes + others);
    if (unreserved) *unreserved -= std::min(*unreserved, others);
    if (node_.core->renew_disk_credit(unreserved.value_or(UINT64_MAX)))
        node_.thread->call([](Core& core, Time now) { core.on_disk_credit(now); });
    return unreserved;
}

void Application::make_operations() {
    NodeOperations::Hooks hooks;
    hooks.stop_app = std::bind_front(&Application::stop_app, this);
    hooks.start_app = [this] { return start_app(); };
    hooks.suspend_listeners = [this](bool suspended) { return suspend_listeners(suspended); };
    hooks.is_booting = [this] {
        return definitions_ == Definitions::importing || !definition_files_.empty();
    };
    operations_ = std::make_unique<NodeOperations>(node_, std::move(hooks));
    node_.parts.add(*operations_);
}

Result<void> Application::open_control() {
    const std::filesystem::path& directory = node_.options.socket_directory();
    if (directory.empty()) return {};
    auto server = ControlServer::listen(
        node_.thread->loop(),
        node_.clock,
        directory,
        node_.log,
        {.http =
             [this](OwnedFd socket) { node_.serve_http_owner(std::move(socket), kControlPeer); },
         .amqp =
             [this](OwnedFd socket) {
                 ::fcntl(socket.get(), F_SETFL, ::fcntl(socket.get(), F_GETFL) | O_NONBLOCK);
                 node_.clients.serve_amqp(std::move(socket), true);
             }});
    if (server.has_value()) {
        control_ = std::move(*server);
        return {};
    }
    // Some file systems cannot hold a socket. A program controls its own broker without one.
    if (!node_.options.is_embedded) return server.error();
    node_.log.write(LogLevel::warning, "there is no control socket: " + server.error().message);
    return {};
}

bool Application::is_running() const {
    const std::lock_guard lock(mutex_);
    return running_ && !failed_;
}

void Application::call_route(
    http::Verb verb, const std::string& path, const boost::json::object& body,
    std::function<void(http::Response)> done) {
    http::Request request;
    request.verb = verb;
    request.target = "/api" + path;
    request.body = boost::json::serialize(body);
    request.peer = kControlPeer;
    request.trusted = true;
    node_.api->handle(std::move(request), [done = std::move(done)](const http::MakeResponse& make) {
        done(make());
    });
}

void Application::run() {
    node_.thread->set_on_topology_change([this] { notify_services(); });
    node_.thread->set_on_relayed([this](const Relayed& relayed) { node_.dispatch(relayed); });
    node_.clients.start();
    node_.thread->start([this] {
        for (const auto& call : node_.on_core_exit) call();
        node_.clients.close_listeners();
        if (Lane& lane = *node_.clients.lanes().front(); lane.is_inline()) lane.close_all();
    });
    const std::lock_guard lock(mutex_);
    running_ = true;
    if (node_.member) {
        node_.member->start(
            {.facts = [this] { return node_.facts(); },
             .on_progress = [this] { open_if_ready(); },
             .on_tick = [this] { notify_services(); },
             .on_removed = [this] { operations_->stop_app([] {}); }});
    } else {
        node_.thread->loop().post([this] { import_definition_files(); });
    }
    for (const auto& service : node_.services) service->start();
}

void Application::fail(Error error) {
    {
        const std::lock_guard lock(mutex_);
        if (std::exchange(failed_, true)) return;
    }
    node_.log.log(LogLevel::critical, "the broker stops: {}", error.message);
    node_.thread->loop().stop();
    for (EventLoop* const loop : node_.loops) loop->stop();
    for (const auto& lane : node_.clients.lanes()) lane->stop();
    changed_.notify_all();
    if (node_.options.on_fatal) node_.options.on_fatal(std::move(error));
}

bool Application::failed() const {
    const std::lock_guard lock(mutex_);
    return failed_;
}

// ---- Opening the node's ports. They open after the import of load_definitions: before it, a publisher
// could get a confirm for an unroutable message.

Result<void> Application::read_definition_files() {
    LVT_TRY_ASSIGN(
        definition_files_,
        read_startup_definitions(
            node_.config, node_.core->topology(), node_.passwords, node_.random, node_.log));
    return {};
}

void Application::import_definition_files() {
    if (definition_files_.empty()) {
        definitions_ = Definitions::imported;
        return node_.member ? open_if_ready() : open_alone();
    }
    definitions_ = Definitions::importing;
    DefinitionFile file = std::move(definition_files_.front());
    definition_files_.pop_front();
    // A file may refer to what earlier files define, so it is checked after they are committed.
    node_.thread->administer(
        std::move(file.import), [this, path = std::move(file.path)](const AdminReply& reply) {
            // Only a stop sets this flag during an import, and it abandons the start.
            if (node_.has_opened) return;
            for (const std::string& line : passed_over_by_import(reply))
                node_.log.log(LogLevel::warning, "{}: {}", path, line);
            const std::string fault = fault_of_import(reply);
            if (fault.empty()) return import_definition_files();
            fail({ErrorKind::invalid, fmt::format("{}: {}", path, fault)});
        });
}

void Application::open_alone() {
    if (node_.has_opened) return;
    for (const auto& service : node_.services)
        if (const Result<void> opened = service->open(); opened.has_error())
            return fail({ErrorKind::invalid, opened.error().message});
    if (app_wanted_) return open_to_clients();
    node_.clients.suspend();
}

void Application::open_if_ready() {
    if (node_.has_opened || !app_wanted_ || !node_.member->may_open()) return;
    ShardFounding& founding = node_.member->founding();
    if (definitions_ == Definitions::imported) return open_to_clients();
    if (definitions_ == Definitions::importing || founding.is_awaited()) return;
    if (definition_files_.empty()) {
        founding.warn();
        if (const Result<void> read = read_definition_files(); read.has_error()) {
            definitions_ = Definitions::importing;
            return fail(read.error());
        }
    }
    import_definition_files();
}

void Application::open_to_clients() {
    node_.has_opened = true;
    if (const Result<void> opened = node_.clients.open(); opened.has_error())
        return fail({ErrorKind::invalid, opened.error().message});
    on_accepting_changed();
    if (node_.options.on_ready) node_.options.on_ready();
}

void Application::on_accepting_changed() {
    node_.thread->call([refuses = !node_.clients.is_accepting() || node_.clients.is_suspended()](
                           Core& core, Time now) { core.set_refuses_clients(refuses, now); });
    if (node_.member) node_.member->broadcast_facts(true);
    notify_services();
}

void Application::notify_services() {
    for (const auto& service : node_.services) service->on_change();
}

Result<void> Application::suspend_listeners(bool suspended) {
    if (!node_.clients.is_accepting())
        return Error{ErrorKind::invalid, "the node does not accept clients now"};
    if (suspended == node_.clients.is_suspended()) return {};
    if (suspended) {
        node_.clients.suspend();
        on_accepting_changed();
    } else {
        LVT_TRY(reopen_listeners());
    }
    node_.log.log(
        LogLevel::warning, "the AMQP listeners are {}", suspended ? "suspended" : "resumed");
    return {};
}

Result<void> Application::reopen_listeners() {
    LVT_TRY(node_.clients.reopen());
    on_accepting_changed();
    return {};
}

// ---- Stopping a node, and `leveret ctl stop_app` and `start_app`

namespace {

constexpr Milliseconds kWindDownCheck{20};
/// How long clients have to reply to connection.close before their sockets are closed.
constexpr Milliseconds kCloseGrace{500};
/// How long other nodes then have to reply to this node's clients before they count as down.
constexpr Milliseconds kPeerGrace{1'000};
/// How long sockets stay open for close-ok once the core has stopped. py-amqp writes close-ok
/// before it reports the reason, so an earlier reset would hide the reason from it.
constexpr Milliseconds kCloseOkGrace{100};
/// How long the core then has to finish. If the disk takes longer, the stop is not clean.
constexpr Milliseconds kStopLimit{10'000};

}  // namespace

void Application::stop_app(std::function<void()> done) {
    node_.log.log(LogLevel::info, "stop_app: listeners are closed, connections end");
    app_wanted_ = false;
    node_.clients.refuse_clients();
    on_accepting_changed();
    // Before it has opened, a node of a cluster keeps its ports without listening.
    if (node_.has_opened) node_.clients.suspend();
    app_stopped_ = std::move(done);
    end_connections();
}

void Application::end_connections() {
    const Milliseconds now = node_.clock.now().monotonic;
    auto& loop = node_.thread->loop();
    if (!app_wanted_ && std::ranges::any_of(node_.services, &Service::is_winding_down)) {
        app_timer_ = std::make_unique<LoopTimer>(
            loop, [this, &loop] { loop.post([this] { end_connections(); }); });
        app_timer_->arm_at_latest(now + kWindDownCheck, now);
        return;
    }
    node_.thread->administer(
        CloseConnections{{}, true, "broker forced connection closure with reason 'shutdown'"},
        [](const AdminReply&) {});
    app_timer_ = std::make_unique<LoopTimer>(
        loop, [this] { node_.clients.drop_connections(Lane::Drop::all); });
    app_timer_->arm_at_latest(now + kCloseGrace, now);
    node_.clients.when_empty([this] {
        node_.thread->loop().post([this] {
            app_timer_.reset();
            if (app_stopped_) std::exchange(app_stopped_, nullptr)();
        });
    });
}

Result<void> Application::start_app() {
    if (node_.member && node_.member->server().status().removed)
        return Error{
            ErrorKind::invalid, "this node was removed from its cluster: reset it, then start it"};
    app_wanted_ = true;
    if (node_.member && !node_.has_opened) {
        node_.log.log(
            LogLevel::info, "start_app: connections are accepted once this node is a member");
        node_.member->server().begin();
        open_if_ready();
        return {};
    }
    // The end of the import opens the ports.
    if (definitions_ != Definitions::imported) return {};
    LVT_TRY(reopen_listeners());
    if (!std::exchange(node_.has_opened, true) && node_.options.on_ready) node_.options.on_ready();
    node_.log.log(LogLevel::info, "start_app: connections are accepted again");
    return {};
}

void Application::stop() {
    {
        const std::lock_guard lock(mutex_);
        if (!std::exchange(running_, false)) return;
    }
    auto& services = node_.services;
    std::for_each(services.rbegin(), services.rend(), std::mem_fn(&Service::suspend));
    if (node_.member) node_.member->server().begin_stop();
    if (!failed()) stop_gracefully();
    node_.clients.begin_stop();
    if (node_.store) node_.store->begin_close();
    node_.thread->stop_and_join();
    for (const auto& lane : node_.clients.lanes()) lane->join();
    std::for_each(services.rbegin(), services.rend(), std::mem_fn(&Service::stop));
    control_.reset();
    operations_.reset();
    if (node_.member) node_.member->server().stop();
    if (!node_.store) return;
    // Waits until everything is durable.
    if (const Result<void> closed = node_.store->close(); closed.has_error() && !failed())
        fail(closed.error());
}

void Application::crash() {
    {
        const std::lock_guard lock(mutex_);
        failed_ = true;
    }
    node_.thread->loop().stop();
    set_isolated(true);
    stop();
}

void Application::set_isolated(bool isolated) {
    if (node_.member) node_.member->server().set_isolated(isolated);
}

void Application::stop_gracefully() {
    node_.thread->loop().post([this] {
        node_.clients.refuse_clients();
        node_.has_opened = true;  // A node that has not opened yet must not do so now.
        if (node_.member) node_.member->broadcast_facts(true);
        node_.clients.close_listeners();
    });
    node_.thread->begin_stop([this] {
        // The next leaders of this node's shards cannot open them during an election. An earlier
        // handover would delay the deletion of this node's exclusive queues.
        if (node_.member) node_.member->server().resign();
        {
            const std::lock_guard lock(mutex_);
            stopped_ = true;
        }
        changed_.notify_all();
    });
    std::unique_lock lock(mutex_);
    const auto over = [this] { return stopped_ || failed_; };
    if (changed_.wait_for(lock, kCloseGrace, over)) {
        node_.clients.drop_connections(Lane::Drop::lingering);
        node_.clients.when_empty([this] {
            const std::lock_guard notifying(mutex_);
            lanes_empty_ = true;
            changed_.notify_all();
        });
        changed_.wait_for(lock, kCloseOkGrace, [this] { return lanes_empty_ || failed_; });
        return;
    }
    node_.clients.drop_connections(Lane::Drop::all);
    if (node_.member) {
        if (changed_.wait_for(lock, kPeerGrace, over)) return;
        node_.member->abandon_peers();
    }
    if (changed_.wait_for(lock, kStopLimit, over)) return;
    node_.log.log(
        LogLevel::error, "the core has not stopped in time, so the shutdown is not clean");
}

}  // namespace lvt::broker
