// Lane: the sockets of one I/O thread and their sessions, of any protocol. Or of the core's own thread: then it is "inline", and what it
// says to the core is done before it goes on.
#pragma once

#include "broker/net/accept/arrival.h"
#include "broker/net/io/event_loop.h"
#include "broker/net/io/socket_options.h"
#include "broker/net/lanes/connection_driver.h"
#include "broker/net/lanes/core_thread.h"
#include "broker/session/session_options.h"
#include "protocol/base/random.h"
#include "protocol/base/ring.h"

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <queue>
#include <thread>
#include <vector>

namespace lvt::broker {

struct LaneOptions {
    LaneIndex index = 0;
    /// No thread of its own: it lives on the core's.
    bool on_core_thread = false;
    SessionOptions session;
    SocketOptions socket;
    /// Told after each read from a socket, on the lane's thread; may be empty.
    std::function<void(std::size_t bytes)> on_read;
};

class Lane final : public LaneListener {
public:
    /// All must outlive it.
    Lane(
        LaneOptions options, CoreThread& core, const Clock& clock, LogSink& log,
        FatalHandler on_fatal);
    Lane(const Lane&) = delete;
    Lane& operator=(const Lane&) = delete;
    ~Lane();

    LaneIndex index() const override { return options_.index; }
    bool is_inline() const override { return options_.on_core_thread; }

    /// Starts the thread of a lane that has one.
    void start();
    /// Waits for the thread of a lane that has one, after stop...(); its sockets are closed then.
    void join();
    /// Any thread: asks the loop to end, at once or behind everything that was given to it.
    void stop();
    void stop_when_drained();

    /// Any thread: open sockets and sessions that are not done yet.
    std::size_t connection_count() const { return connections_.load(std::memory_order_relaxed); }

    /// Sets the cluster name that later connections are told. Only the core's thread may call it.
    void advertise(const Bytes& cluster_name);
    /// Core's thread: the connection is its own from here on.
    void adopt(Arrival&& arrival);
    /// Core's thread: what a turn produced for this lane; the batch is empty afterwards.
    void give(EffectBatch& batch) override;
    /// Any thread: credit has come back.
    void resume_reading() override;
    /// Any thread: connections that were not read may be read now (BodyCredit).
    void look_again();
    enum class Drop : std::uint8_t {
        all,
        /// Only the connections whose protocol has ended.
        lingering,
    };
    /// Treats sockets as gone, for a stop that clients do not follow. Any thread may call it.
    void drop_connections(Drop which);
    /// Calls `done` on the lane's thread as soon as the lane has no connection. Any thread may call
    /// it. `done` must not call the lane.
    void when_empty(std::function<void()> done);
    /// close_all() calls `closed` unless it has expired. Returns false if that is too late. Any
    /// thread may call it.
    [[nodiscard]] bool when_closed(std::weak_ptr<std::function<void()>> closed);
    /// Lane's thread, when its loop has ended: closes all sockets without a word to the core.
    void close_all();

    /// Lane's thread. Every event source ends here: commands to the core, effects to the sessions, output to the sockets.
    void end_of_turn(Time now) override;

    /// A client inside the process runs on this loop, and calls end_of_turn() after its work.
    const LaneContext& context() const { return context_; }

    /// Only the lane's thread may call these. A driver is null if its connection has ended.
    ConnectionDriver* find(SessionId session);
    const std::vector<std::shared_ptr<ConnectionDriver>>& drivers() const { return drivers_; }

private:
    void touch_all();
    void notify_if_empty();

    struct Deadline {
        Milliseconds at;
        std::uint32_t slot;
        std::uint32_t epoch;
        bool operator>(const Deadline& other) const { return at > other.at; }
    };

    void open_session(Arrival&& arrival);
    void receive_effects();
    void end_of_read(SessionId reader, Time now);
    void release_held();
    void submit_commands(Time now);
    void apply_effects(Time now);
    void flush_touched(Time now);
    void flush(ConnectionDriver& driver, Time now);
    /// Others send before it does again.
    void queue(ConnectionDriver& driver);
    void flush_queued(Time now);
    void release(ConnectionDriver& driver);
    void schedule(ConnectionDriver& driver, Time now);
    void on_timer();

    LaneOptions options_;
    /// This copy of the session options' cluster name belongs to the core's thread.
    Bytes advertised_ = options_.session.cluster_name;
    CoreThread& core_;
    const Clock& clock_;
    LogSink& log_;
    FatalHandler on_fatal_;
    std::unique_ptr<EventLoop> own_loop_;
    LaneContext context_;
    std::thread thread_;

    SystemRandom random_;
    MessagePool pool_{core_.message_gauge()};
    CommandBatch commands_;
    bool turn_posted_ = false;
    /// Another read has come while output was held.
    bool holding_pays_ = false;
    int unheld_reads_ = 0;

    std::mutex mailbox_mutex_;
    EffectBatch mailbox_;  // guarded by mailbox_mutex_ unless inline
    std::vector<std::weak_ptr<std::function<void()>>> awaiting_close_;  // guarded by mailbox_mutex_
    bool is_closed_ = false;                                            // guarded by mailbox_mutex_
    EffectBatch incoming_;
    EffectBatch applying_;

    std::vector<std::shared_ptr<ConnectionDriver>> drivers_;  // by slot; null where free
    std::vector<std::uint32_t> free_slots_;
    std::uint32_t next_epoch_ = 1;
    std::atomic<std::size_t> connections_{0};
    std::vector<std::function<void()>> awaiting_empty_;
    std::vector<ConnectionDriver*> flushing_;
    /// Those with much to send; some may be gone.
    Ring<SessionId> queued_;
    std::priority_queue<Deadline, std::vector<Deadline>, std::greater<>> deadlines_;
    std::unique_ptr<LoopTimer> timer_;
};

}  // namespace lvt::broker
