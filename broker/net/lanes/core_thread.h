// CoreThread: the one thread of the core. It takes batches from the lanes and events from the store, runs the core's turns,
// and carries out what comes of them.
#pragma once

#include "broker/auth/authenticator.h"
#include "broker/core/core.h"
#include "broker/core/queue/page_codec.h"
#include "broker/net/io/event_loop.h"
#include "broker/net/io/side_thread.h"
#include "broker/net/lanes/turn_tap.h"
#include "storage/durable_store.h"

#include <atomic>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

namespace lvt::broker {

class BodyCredit;

/// The calls that the core's thread makes to a lane.
class LaneListener {
public:
    virtual LaneIndex index() const = 0;
    /// Whether the lane runs on the core's thread.
    virtual bool is_inline() const = 0;
    /// Takes the effects of a turn, and leaves the batch empty.
    virtual void give(EffectBatch& batch) = 0;
    /// Reports that the core has caught up after CoreThread::submit() returned false.
    virtual void resume_reading() = 0;
    /// Lets the inline lane act on the effects that it was given.
    virtual void end_of_turn(Time now) = 0;

protected:
    ~LaneListener() = default;
};

class CoreThread {
public:
    /// All must outlive it.
    CoreThread(Core& core, const Clock& clock, FatalHandler on_fatal);
    CoreThread(const CoreThread&) = delete;
    CoreThread& operator=(const CoreThread&) = delete;
    ~CoreThread();

    EventLoop& loop() { return loop_; }
    /// At first its only backend is `internal`.
    Authenticator& authenticator() { return authenticator_; }
    /// Before start(); a broker in memory has none.
    void set_store(storage::DurableStore& store) { store_ = &store; }
    /// Must be called before start(), and only by the test kit.
    void set_tap(TurnTap& tap) { tap_ = &tap; }
    TurnTap* tap() const { return tap_; }
    /// In the order of their index, before start().
    void add_lane(LaneListener& lane);
    /// A lane behind all others, before start(): it has no sockets. `give` takes its effects on the core's thread, within a turn: it
    /// must not call the core. Answers its number among such lanes.
    std::size_t add_inner_lane(std::function<void(EffectBatch&)> give) {
        inner_lanes_.push_back(std::move(give));
        return inner_lanes_.size() - 1;
    }
    /// How the core knows it, after all add_lane().
    LaneIndex index_of_inner(std::size_t inner_lane) const {
        return static_cast<LaneIndex>(lanes_.size() + inner_lane);
    }
    /// What the core has for its cluster (TurnOutput), on its thread, within a turn: none may call the core.
    struct ClusterSink {
        std::function<void(std::vector<PeerBatch>&)> send;
        std::function<void(std::vector<ProposalRequest>&)> propose;
        std::function<void(std::uint64_t ticket)> group_stored;
        std::function<void()> checkpoint;
        std::function<void(std::vector<GroupMessage>&)> send_to_groups;
        std::function<void(cluster::NodeId)> on_expelled;
    };
    /// Before start(), where the broker belongs to a cluster.
    void set_cluster(ClusterSink sink) { cluster_ = std::move(sink); }
    /// Before start(): told of memory that turns have taken, on the core's thread, within a turn.
    void set_on_growth(std::function<void(std::uint64_t bytes)> told) {
        on_growth_ = std::move(told);
    }
    /// Before start(): `handle` gets TurnOutput::relayed within a turn, and must not call the core.
    void set_on_relayed(std::function<void(const Relayed&)> handle) {
        on_relayed_ = std::move(handle);
    }
    /// Before start(): `handle` runs within each turn that changes the topology, and must not call
    /// the core.
    void set_on_topology_change(std::function<void()> handle) {
        on_topology_change_ = std::move(handle);
    }
    /// Any thread: commands of an inner lane, a turn of their own.
    void submit_inner(std::size_t inner_lane, CommandBatch batch);
    /// For DurableStore::start(). They post; after the loop has ended they do nothing.
    storage::StoreEvents store_events();

    /// `at_exit` runs on the thread when the loop has ended, also after a fatal error.
    void start(std::function<void()> at_exit);
    /// Ends the loop and waits for the thread.
    void stop_and_join();

    /// Any thread. The call is a turn of its own.
    void call(std::function<void(Core&, Time)> action);
    /// Does the same at once. Only the core's thread may call it, between two turns.
    void run_turn(const std::function<void(Core&, Time)>& action);

    /// Any thread. `done` is called on the core's thread, after a turn; not at all where the loop ends before.
    void administer(AdminRequest request, std::function<void(AdminReply)> done);

    /// Any thread but the core's: a lane's batch, in order; empty afterwards. False where the lane has used up its credit: it stops
    /// reading until Lane::resume_reading() is called.
    bool submit(LaneIndex lane, CommandBatch& batch, std::size_t bytes);
    /// Core's thread: the inline lane's batch. Its effects have been given to the lane when this returns.
    void exchange(LaneIndex lane, CommandBatch& batch, Time now);

    /// Each turn reports Core::incoming_bytes() to this credit. Call it before start().
    void set_body_credit(BodyCredit& credit) { body_credit_ = &credit; }
    const MessageGauge& message_gauge() const { return core_.message_gauge(); }
    /// Any thread: Core::read_bytes_max().
    std::size_t read_bytes_max() const { return read_bytes_max_.load(std::memory_order_relaxed); }

    /// Any thread. Calls `done` on the core's thread when the core has stopped (Core::stopped()).
    void begin_stop(std::function<void()> done);

private:
    struct Mailbox {
        std::mutex mutex;
        CommandBatch batch;
        std::size_t batch_bytes = 0;  // read from sockets for `batch`
        std::size_t unapplied = 0;    // ... and for what the core holds
        bool waiting = false;         // the lane waits for credit
    };
    struct StoreMailbox {
        std::mutex mutex;
        std::optional<storage::Lsn> durable;
        std::optional<storage::Lsn> want_snapshot;
        std::optional<storage::Lsn> retired;
        std::vector<LoadedBatch> reads;
        std::vector<LoadedPage> pages;
        std::uint64_t settled_page_bytes = 0;
        bool scheduled = false;
    };

    void apply(LaneIndex lane, CommandBatch& batch, Time now) {
        tap_ ? tap_->apply(lane, batch, now) : core_.apply(lane, batch, now);
    }
    void serve_lane(LaneIndex lane);
    void serve_store();
    void on_timer();
    /// Every event source ends here: output carried out, the inline lane served, the timer set.
    void end_of_turn(Time now);
    void carry_out(Time now);
    void tell_cluster(TurnOutput& output) const;
    void check_login(LoginCheck check);
    void check_access(AccessCheck check);
    void perform(StoreRequest& request);
    void post_store_event(const std::function<void(StoreMailbox&)>& note);

    Core& core_;
    storage::DurableStore* store_ = nullptr;
    TurnTap* tap_ = nullptr;
    const Clock& clock_;
    FatalHandler on_fatal_;
    EventLoop loop_;
    LoopTimer timer_;
    SideThread password_thread_;
    Authenticator authenticator_;
    std::vector<LaneListener*> lanes_;
    LaneListener* inline_lane_ = nullptr;
    std::vector<std::function<void(EffectBatch&)>> inner_lanes_;
    std::function<void(std::uint64_t)> on_growth_;
    BodyCredit* body_credit_ = nullptr;
    std::function<void(const Relayed&)> on_relayed_;
    std::function<void()> on_topology_change_;
    std::uint64_t topology_epoch_ = 0;
    std::optional<ClusterSink> cluster_;
    std::vector<std::unique_ptr<Mailbox>> mailboxes_;
    std::vector<CommandBatch>
        working_;  // by lane: swapped with the mailbox, so that both keep their memory
    StoreMailbox store_mailbox_;
    std::uint64_t last_admin_id_ = 0;
    std::map<AdminId, std::function<void(AdminReply)>> asked_;  // requests without an answer yet
    std::function<void()> stop_done_;
    std::thread thread_;
    std::atomic<std::size_t> read_bytes_max_{std::numeric_limits<std::size_t>::max()};
};

}  // namespace lvt::broker
