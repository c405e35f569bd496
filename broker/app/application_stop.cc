// Stops a node, and implements `leveret ctl stop_app` and `start_app`.
#include "broker/app/application.h"

#include <algorithm>

namespace lvt::broker {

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
