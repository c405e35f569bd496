// How the application ends, and how its part that clients see is stopped and started alone.
#include "broker/app/application.h"
#include "broker/app/cluster/cluster_server.h"
#include "broker/app/control/broker_control.h"
#include "broker/app/http/management_server.h"
#include "broker/app/http/prometheus_server.h"
#include "broker/app/http/sqs_server.h"
#include "broker/transfer/links/link_supervisor.h"

#include <atomic>

namespace lvt::broker {

namespace {

/// How long clients have to answer connection.close at a stop before their sockets are closed.
constexpr Milliseconds kCloseGrace{500};
/// How long other nodes have after that for what their queues owe clients of this one. Then they are treated as gone.
constexpr Milliseconds kPeerGrace{1'000};
/// How long sockets stay open for close-ok once the core has stopped. py-amqp writes close-ok
/// before it reports the reason, so an earlier reset would hide the reason from it.
constexpr Milliseconds kCloseOkGrace{100};
/// How long the core has to finish after that; a disk that takes longer is left with an unclean stop.
constexpr Milliseconds kStopLimit{10'000};

}  // namespace

void Application::stop_app(std::function<void()> done) {
    log_.log(LogLevel::info, "stop_app: listeners are closed, connections end");
    accepting_ = false;
    app_wanted_ = false;
    links_->check();
    broadcast_facts(true);
    // Before it has opened, a node of a cluster keeps its ports without listening.
    if (opened_)
        for (const auto& listener : listeners_) listener->suspend();
    if (handshakes_) handshakes_->drop_all();
    core_thread_->administer(
        CloseConnections{{}, true, "broker forced connection closure with reason 'shutdown'"},
        [](const AdminReply&) {});
    app_stopped_ = std::move(done);
    app_timer_ = std::make_unique<LoopTimer>(
        core_thread_->loop(), [this] { drop_connections(Lane::Drop::all); });
    const Milliseconds now = clock_.now().monotonic;
    app_timer_->arm_at_latest(now + kCloseGrace, now);
    when_lanes_empty([this] {
        core_thread_->loop().post([this] {
            app_timer_.reset();
            if (app_stopped_) std::exchange(app_stopped_, nullptr)();
        });
    });
}

void Application::when_lanes_empty(std::function<void()> done) {
    const auto left = std::make_shared<std::atomic<std::size_t>>(lanes_.size());
    const auto count_down = [left, done = std::move(done)] {
        if (--*left == 0) done();
    };
    for (const auto& lane : lanes_) lane->when_empty(count_down);
}

void Application::drop_connections(Lane::Drop which) {
    for (const auto& lane : lanes_) lane->drop_connections(which);
}

Result<void> Application::start_app() {
    if (cluster_ && cluster_->status().removed)
        return Error{
            ErrorKind::invalid, "this node was removed from its cluster: reset it, then start it"};
    app_wanted_ = true;
    if (cluster_ && !opened_) {
        log_.log(LogLevel::info, "start_app: connections are accepted once this node is a member");
        cluster_->begin();
        open_if_ready();
        return {};
    }
    // The end of the import opens the ports.
    if (definitions_ != Definitions::imported) return {};
    LVT_TRY(reopen_listeners());
    if (!std::exchange(opened_, true) && options_.on_ready) options_.on_ready();
    log_.log(LogLevel::info, "start_app: connections are accepted again");
    return {};
}

void Application::stop() {
    {
        const std::lock_guard lock(mutex_);
        if (!std::exchange(running_, false)) return;
    }
    links_->stop();
    if (cluster_) cluster_->begin_stop();
    if (prometheus_) prometheus_->stop();
    management_->close_listeners();
    if (sqs_) sqs_->close_listeners();
    if (!failed()) stop_gracefully();
    if (handshakes_) handshakes_->stop_and_join();
    for (const auto& lane : lanes_) lane->stop_when_drained();
    if (store_) store_->begin_close();
    core_thread_->stop_and_join();
    for (const auto& lane : lanes_) lane->join();
    management_->stop();
    if (sqs_) sqs_->stop();
    control_.reset();
    if (cluster_) cluster_->stop();
    if (!store_) return;
    // Waits until everything is durable.
    if (const Result<void> closed = store_->close(); closed.has_error() && !failed())
        fail(closed.error());
}

void Application::crash() {
    {
        const std::lock_guard lock(mutex_);
        failed_ = true;
    }
    core_thread_->loop().stop();
    set_isolated(true);
    stop();
}

void Application::set_isolated(bool isolated) {
    if (cluster_) cluster_->set_isolated(isolated);
}

void Application::stop_gracefully() {
    core_thread_->loop().post([this] {
        accepting_ = false;
        opened_ = true;  // or never will be
        broadcast_facts(true);
        for (const auto& listener : listeners_) listener->close();
    });
    core_thread_->begin_stop([this] {
        {
            const std::lock_guard lock(mutex_);
            stopped_ = true;
        }
        changed_.notify_all();
    });
    std::unique_lock lock(mutex_);
    const auto over = [this] { return stopped_ || failed_; };
    if (changed_.wait_for(lock, kCloseGrace, over)) {
        drop_connections(Lane::Drop::lingering);
        when_lanes_empty([this] {
            const std::lock_guard notifying(mutex_);
            lanes_empty_ = true;
            changed_.notify_all();
        });
        changed_.wait_for(lock, kCloseOkGrace, [this] { return lanes_empty_ || failed_; });
        return;
    }
    drop_connections(Lane::Drop::all);
    if (cluster_) {
        if (changed_.wait_for(lock, kPeerGrace, over)) return;
        core_thread_->call([this](Core& core, Time now) {
            for (const auto& [peer, stream] : streams_) core.on_peer_down(peer, false, now);
        });
    }
    if (changed_.wait_for(lock, kStopLimit, over)) return;
    log_.log(LogLevel::error, "the core has not stopped in time, so the shutdown is not clean");
}

}  // namespace lvt::broker
