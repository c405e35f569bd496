// LinkRunner owns the links' thread, and runs on it the links that the supervisor wants.
#pragma once

#include "broker/links/runtime/source_gate.h"
#include "broker/net/io/event_loop.h"
#include "protocol/base/log_sink.h"

#include <atomic>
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
        // These two run on the core's thread.
        std::function<void(OwnedFd socket, bool trusted)> serve;
        /// A link has finished, or its progress must be stored.
        std::function<void()> on_change;
        FatalHandler on_fatal;
        /// Waiting links keep their messages in unnamed files here.
        std::string spill_directory;
        std::uint64_t spill_allowance_bytes = 0;
        /// See SpillPlace::measure_stated.
        std::function<Volume()> stated_volume = nullptr;
    };
    struct Wanted {
        LinkPlan plan;
        /// This is the stored progress, which a crash may still undo unless `is_durable`.
        LinkProgress progress;
        bool is_durable = false;
    };
    struct Report {
        LinkStatus status;
        /// This is that of the link's plan.
        Bytes settings;
        LinkProgress progress;
        bool finished = false;
    };

    explicit LinkRunner(Parts parts);
    /// Calls stop().
    ~LinkRunner();
    LinkRunner(const LinkRunner&) = delete;
    LinkRunner& operator=(const LinkRunner&) = delete;

    /// Runs exactly the `wanted` links. A running link that is not among the `defined` retires.
    /// The links' limits derive from the memory `watermark`, where 0 means that there is none,
    /// and from the disk alarm's limit.
    void apply(
        std::vector<Wanted> wanted, std::set<LinkId> defined, std::uint64_t watermark,
        std::uint64_t disk_alarm_bytes);
    /// Estimates the memory that the links hold, and that this broker's queues hold for them.
    std::uint64_t memory_bytes() const { return memory_bytes_; }
    std::uint64_t spilled_bytes() const { return spilled_bytes_; }
    /// The reports are at most a few hundred milliseconds old.
    std::vector<Report> reports() const;
    /// Returns true if the last apply() wanted no link, and all have ended.
    bool is_idle() const;
    /// Ends all links. It waits up to five seconds for their open confirms, and half a second for
    /// their connections. reports() then has their last progress.
    void stop();
    /// See LinkSupervisor::skip_delays().
    void skip_delays(Milliseconds duration);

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
    void set_limits(std::uint64_t watermark);
    void tick();
    void continue_end(Entry& entry, Time now);
    void start(Entry& entry, Time now);
    void log(const LinkId& id, LogLevel level, ByteView text) const;
    void warn(Entry& entry, const std::string& text) const;
    void observe(Entry& entry, Time now) const;
    Result<OwnedFd> connect_local(bool trusted) const;

    const Parts parts_;
    const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
    EventLoop loop_;
    EndpointContext endpoints_;
    SourceTurns source_turns_;
    std::atomic<std::uint64_t> memory_bytes_{0};
    std::atomic<std::uint64_t> spilled_bytes_{0};
    LoopTimer timer_;
    std::map<LinkId, std::unique_ptr<Entry>> entries_;
    bool is_stopping_ = false;
    std::optional<Milliseconds> stop_at_;
    std::thread thread_;
};

}  // namespace lvt::broker
