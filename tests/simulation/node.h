// Node runs the broker's Application on a simulated host, and restarts it when it asks for that.
#pragma once

#include "broker/app/application.h"
#include "tests/simulation/platform/platform.h"
#include "tests/simulation/story.h"

namespace lvt::broker::sim {

/// These are the services of Host::port().
inline constexpr unsigned kPeerService = 256;
inline constexpr unsigned kStompService = 616;

class Node final : private LogSink {
public:
    Node(Platform& platform, Story& story)
        : host(platform.add_host()), platform_(platform), story_(story) {}
    ~Node() override { kill(); }
    Node(const Node&) = delete;
    Node& operator=(const Node&) = delete;

    /// A node without data founds a cluster, unless it is to join that of `member`.
    void start(const Node* member = nullptr);
    /// The process ends at once, and may lose what it has not synced.
    void kill();
    /// Begins an orderly stop. supervise() ends the process when its core has stopped.
    void begin_stop();
    /// Does what the process's supervisor does. The test calls it between its steps.
    void supervise();
    /// Runs the task on the core's loop. It is dropped if the process ends first.
    void post(std::function<void()> task) const { parts().thread->loop().post(std::move(task)); }

    bool is_running() const { return application_ != nullptr; }
    bool is_open() const { return is_running() && parts().clients.is_accepting(); }
    /// It counts the processes that have been started.
    unsigned starts() const { return starts_; }

    /// The functions from here on require is_running().
    Application& application() const { return *application_; }
    const NodeContext& parts() const { return application_->parts(); }
    const Topology& topology() const { return parts().core->topology(); }
    /// Returns null if the node does not know the queue.
    const QueueEntry* find_queue(ByteView name) const;
    ClusterStatus status() const { return parts().member->server().status(); }
    /// Returns what the node's health check reports about its data.
    std::vector<std::string> problems() const;
    /// Returns the node's state for the report of a failure.
    std::string describe() const;

    Host& host;

private:
    void write(LogLevel level, std::string_view line) override;
    bool enabled(LogLevel level) const override { return level != LogLevel::debug; }
    ApplicationOptions options();

    Platform& platform_;
    Story& story_;
    SystemClock clock_;
    RecentLog log_{*this, clock_};
    std::unique_ptr<Application> application_;
    unsigned starts_ = 0;
    bool wants_restart_ = false;
    /// The process ends at this time of an orderly stop.
    std::optional<Milliseconds> ends_at_;
};

}  // namespace lvt::broker::sim
