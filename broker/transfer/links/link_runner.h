// LinkRunner owns the links' thread, and runs on it the links that the supervisor wants.
#pragma once

#include "broker/net/io/event_loop.h"
#include "broker/transfer/links/link.h"
#include "protocol/base/log_sink.h"

#include <mutex>
#include <set>
#include <thread>

namespace lvt::broker {

/// Any thread but its own may call its members.
class LinkRunner {
public:
    struct Parts {
        const Core& core;
        EventLoop& core_loop;
        const Clock& clock;
        LogSink& log;
        std::uint64_t held_bytes_max = 0;
        // These two run on the core's thread.
        std::function<void(OwnedFd socket, bool trusted)> serve;
        std::function<void()> on_finished;
        FatalHandler on_fatal;
    };
    struct Wanted {
        LinkPlan plan;
        TransferProgress progress;
    };
    struct Report {
        LinkStatus status;
        /// These two are those of the link's plan.
        Bytes settings;
        Bytes source;
        TransferProgress progress;
        bool finished = false;
    };

    explicit LinkRunner(Parts parts);
    /// Calls stop().
    ~LinkRunner();
    LinkRunner(const LinkRunner&) = delete;
    LinkRunner& operator=(const LinkRunner&) = delete;

    /// Runs exactly the `wanted` links. A running link that is not among the `defined` retires.
    void apply(std::vector<Wanted> wanted, std::set<LinkId> defined);
    /// The reports are at most a few hundred milliseconds old.
    std::vector<Report> reports() const;
    /// Returns true if the last apply() wanted no link, and all have ended.
    bool is_idle() const;
    /// Ends all links, and waits up to half a second for their connections. reports() then has
    /// their last progress.
    void stop();

private:
    struct Entry;
    /// Replies from the core's thread share this, because they may outlive the runner.
    struct Shared {
        std::mutex mutex;
        /// It is null after stop().
        EventLoop* loop = nullptr;
        std::vector<Report> reports;
        std::uint64_t unapplied = 0;
        bool idle = false;
    };

    void replace(const std::vector<Wanted>& wanted, const std::set<LinkId>& defined);
    void tick();
    void start(Entry& entry, Time now);
    void observe(Entry& entry, Time now) const;
    Result<OwnedFd> connect_local(bool trusted) const;

    const Parts parts_;
    const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
    EventLoop loop_;
    EndpointContext endpoints_;
    LoopTimer timer_;
    std::map<LinkId, std::unique_ptr<Entry>> entries_;
    std::optional<Milliseconds> stop_at_;
    std::thread thread_;
};

}  // namespace lvt::broker
