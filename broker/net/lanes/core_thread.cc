#include "broker/net/lanes/core_thread.h"

#include "broker/auth/access.h"
#include "broker/auth/internal_backend.h"
#include "broker/core/topology/topology.h"
#include "broker/session/body_credit.h"
#include "protocol/base/assert.h"
#include "storage/named_thread.h"

namespace lvt::broker {

namespace {

/// A lane that has posted more publishes than the first, which are not yet applied, stops reading until they are below the second. Not much:
/// the core takes all of them in one turn, and a consumer is given 256 KB a turn.
constexpr std::size_t kLaneCreditBytes = 512 * 1024;
constexpr std::size_t kLaneResumeBytes = 256 * 1024;

std::uint64_t published_bytes(const CommandBatch& batch) {
    std::uint64_t bytes = 0;
    for (const LaneCommand& command : batch) {
        if (const auto* const publish = publish_in(command))
            bytes += publish->message->charge();
    }
    return bytes;
}

}  // namespace

CoreThread::CoreThread(Core& core, const Clock& clock, FatalHandler on_fatal)
    : core_(core),
      clock_(clock),
      on_fatal_(std::move(on_fatal)),
      timer_(loop_, [this] { on_timer(); }),
      password_thread_(loop_, "passwords", on_fatal_),
      authenticator_({}, core.loopback_users(), clock) {
    authenticator_.run_aside = std::bind_front(&SideThread::run, &password_thread_);
    authenticator_.backends().push_back(internal_backend(
        [&core](ByteView user) { return core.find_password_hash(user); },
        authenticator_.run_aside));
}

CoreThread::~CoreThread() { stop_and_join(); }

void CoreThread::add_lane(LaneListener& lane) {
    ASSERT(lane.index() == lanes_.size());
    lanes_.push_back(&lane);
    mailboxes_.push_back(std::make_unique<Mailbox>());
    working_.emplace_back();
    if (lane.is_inline()) inline_lane_ = &lane;
}

void CoreThread::start(std::function<void()> at_exit) {
    // What finish_recovery() left (the first records) goes out before anything else.
    loop_.post([this] { end_of_turn(clock_.now()); });
    thread_ = named_thread("core", [this, at_exit = std::move(at_exit)] {
        run_guarded(loop_, on_fatal_);
        at_exit();
    });
}

void CoreThread::stop_and_join() {
    loop_.stop();
    if (thread_.joinable()) thread_.join();
}

void CoreThread::call(std::function<void(Core&, Time)> action) {
    loop_.post([this, action = std::move(action)] { run_turn(action); });
}

void CoreThread::run_turn(const std::function<void(Core&, Time)>& action) {
    const Time now = clock_.now();
    action(core_, now);
    end_of_turn(now);
}

void CoreThread::submit_inner(std::size_t inner_lane, CommandBatch batch) {
    loop_.post([this, inner_lane, batch = std::move(batch)]() mutable {
        const Time now = clock_.now();
        if (const std::uint64_t bytes = published_bytes(batch); bytes > 0 && on_growth_)
            on_growth_(bytes);
        apply(index_of_inner(inner_lane), batch, now);
        end_of_turn(now);
    });
}

void CoreThread::administer(AdminRequest request, std::function<void(AdminReply)> done) {
    loop_.post([this, request = std::move(request), done = std::move(done)]() mutable {
        const AdminId id(++last_admin_id_);
        asked_[id] = std::move(done);
        const Time now = clock_.now();
        core_.administer(id, request, now);
        end_of_turn(now);
    });
}

bool CoreThread::submit(LaneIndex lane, CommandBatch& batch, std::size_t bytes) {
    Mailbox& mailbox = *mailboxes_[lane];
    bool was_empty = false;
    bool credit = true;
    {
        const std::lock_guard lock(mailbox.mutex);
        was_empty = mailbox.batch.empty();
        if (was_empty)
            mailbox.batch.swap(batch);
        else
            for (LaneCommand& command : batch) mailbox.batch.push_back(std::move(command));
        mailbox.batch_bytes += bytes;
        credit = mailbox.unapplied + mailbox.batch_bytes <= kLaneCreditBytes;
        if (!credit) mailbox.waiting = true;  // and stays so until serve_lane() resumes it
    }
    batch.clear();
    if (was_empty) loop_.post([this, lane] { serve_lane(lane); });
    return credit;
}

void CoreThread::serve_lane(LaneIndex lane) {
    Mailbox& mailbox = *mailboxes_[lane];
    CommandBatch& working = working_[lane];
    std::size_t bytes = 0;
    {
        const std::lock_guard lock(mailbox.mutex);
        working.swap(mailbox.batch);
        bytes = std::exchange(mailbox.batch_bytes, 0);
        mailbox.unapplied += bytes;
    }
    const Time now = clock_.now();
    core_.apply(lane, working, now);
    working.clear();
    end_of_turn(now);
    bool resume = false;
    {
        const std::lock_guard lock(mailbox.mutex);
        mailbox.unapplied -= bytes;
        resume = mailbox.waiting && mailbox.unapplied + mailbox.batch_bytes <= kLaneResumeBytes;
        if (resume) mailbox.waiting = false;
    }
    if (resume) lanes_[lane]->resume_reading();
}

void CoreThread::exchange(LaneIndex lane, CommandBatch& batch, Time now) {
    apply(lane, batch, now);
    batch.clear();
    carry_out(now);
}

void CoreThread::begin_stop(std::function<void()> done) {
    call([this, done = std::move(done)](Core& core, Time now) {
        stop_done_ = done;
        core.begin_stop(now);
    });
}

void CoreThread::on_timer() {
    const Time now = clock_.now();
    core_.on_timer(now);
    end_of_turn(now);
}

void CoreThread::end_of_turn(Time now) {
    carry_out(now);
    if (inline_lane_) inline_lane_->end_of_turn(now);
}

void CoreThread::carry_out(Time now) {
    TurnOutput& output = core_.end_turn(now);
    if (tap_) tap_->on_output(output);
    if (body_credit_) {
        const auto [deferred, unsynced] = core_.incoming_bytes();
        body_credit_->set_core_bytes(deferred, unsynced);
    }
    for (StoreRequest& request : output.store) {
        if (const auto* const append = std::get_if<AppendRequest>(&request))
            output.grown_bytes += append->record.size();
        perform(request);
    }
    for (std::size_t i = 0; i < lanes_.size(); ++i)
        if (!output.effects[i].empty()) lanes_[i]->give(output.effects[i]);
    for (std::size_t i = 0; i < inner_lanes_.size(); ++i)
        if (EffectBatch& effects = output.effects[lanes_.size() + i]; !effects.empty())
            inner_lanes_[i](effects);
    if (cluster_) tell_cluster(output);
    for (AdminAnswer& answer : output.answers) {
        loop_.post([done = std::move(asked_.extract(answer.id).mapped()),
                    reply = std::move(answer.reply)] { done(reply); });
    }
    for (LoginCheck& check : output.logins) check_login(std::move(check));
    for (AccessCheck& check : output.access_checks) check_access(std::move(check));
    if (output.grown_bytes > 0 && on_growth_) on_growth_(output.grown_bytes);
    output.clear();
    const std::uint64_t epoch = core_.topology().epoch();
    if (std::exchange(topology_epoch_, epoch) != epoch && on_topology_change_)
        on_topology_change_();
    read_bytes_max_.store(core_.read_bytes_max(), std::memory_order_relaxed);
    if (const auto deadline = core_.next_deadline()) timer_.arm_at_latest(*deadline, now.monotonic);
    if (stop_done_ && core_.stopped()) {
        // After this turn, so that an inline lane has sent its last frames.
        loop_.post([done = std::exchange(stop_done_, nullptr)] { done(); });
    }
}

/// A backend may answer at once, so it is asked after the turn.
void CoreThread::check_login(LoginCheck check) {
    loop_.post([this, check = std::move(check)]() mutable {
        authenticator_.check(
            std::move(check.attempt),
            [this, lane = check.lane, session = check.session](LoginResult result) {
                const Time now = clock_.now();
                core_.on_login(lane, session, std::move(result), now);
                end_of_turn(now);
            });
    });
}

void CoreThread::check_access(AccessCheck check) {
    loop_.post([this, check = std::move(check)] {
        check.decider->ask(*check.question, [this, check](AccessAnswer answer) {
            run_turn([&](Core& core, Time now) { core.on_access(check, std::move(answer), now); });
        });
    });
}

void CoreThread::tell_cluster(TurnOutput& output) const {
    if (on_relayed_)
        for (const Relayed& relayed : output.relayed) on_relayed_(relayed);
    if (!output.peers.empty()) cluster_->send(output.peers);
    if (!output.proposals.empty()) cluster_->propose(output.proposals);
    if (output.group_stored) cluster_->group_stored(*output.group_stored);
    if (output.checkpoint_wanted) cluster_->checkpoint();
    if (!output.group_messages.empty()) cluster_->send_to_groups(output.group_messages);
    for (const cluster::NodeId node : output.expelled) cluster_->on_expelled(node);
}

void CoreThread::perform(StoreRequest& request) {
    ASSERT(store_);
    struct Visitor {
        storage::DurableStore& store;
        void operator()(AppendRequest& r) const { store.append(r.lsn, std::move(r.record)); }
        void operator()(ReadRequest& r) const { store.read(r); }
        void operator()(SnapshotRequest& r) const { store.provide_snapshot(std::move(r.snapshot)); }
        void operator()(ReclaimRequest& r) const { store.reclaim(r.queue, r.floor); }
        void operator()(WritePageRequest& r) const { store.write_page(r.id, std::move(r.bytes)); }
        void operator()(TakePageRequest& r) const { store.take_page(r.id); }
        void operator()(DropPageRequest& r) const { store.drop_page(r.id); }
        void operator()(FollowJournalRequest&) const { store.follow_journal(); }
    };
    std::visit(Visitor{*store_}, request);
}

storage::StoreEvents CoreThread::store_events() {
    storage::StoreEvents events;
    events.on_durable = [this](storage::Lsn lsn) {
        post_store_event([&](StoreMailbox& mailbox) { mailbox.durable = lsn; });
    };
    // Each has a thread of its own, and so a pool.
    events.on_read = [this, pool = std::make_shared<MessagePool>(message_gauge())](
                         const storage::ColdBatch& batch) {
        LoadedBatch loaded = load(*pool, batch);
        post_store_event(
            [&](StoreMailbox& mailbox) { mailbox.reads.push_back(std::move(loaded)); });
    };
    events.on_want_snapshot = [this](storage::Lsn last) {
        post_store_event([&](StoreMailbox& mailbox) { mailbox.want_snapshot = last; });
    };
    events.on_retired = [this](storage::Lsn last) {
        post_store_event([&](StoreMailbox& mailbox) { mailbox.retired = last; });
    };
    events.on_page =
        [this, pool = std::make_shared<MessagePool>(message_gauge())](const storage::Page& page) {
            LoadedPage loaded = load(*pool, page);
            post_store_event(
                [&](StoreMailbox& mailbox) { mailbox.pages.push_back(std::move(loaded)); });
        };
    events.on_pages_settled = [this](std::uint64_t bytes) {
        post_store_event([&](StoreMailbox& mailbox) { mailbox.settled_page_bytes += bytes; });
    };
    events.on_fatal = on_fatal_;
    return events;
}

void CoreThread::post_store_event(const std::function<void(StoreMailbox&)>& note) {
    bool scheduled = false;
    {
        const std::lock_guard lock(store_mailbox_.mutex);
        note(store_mailbox_);
        scheduled = std::exchange(store_mailbox_.scheduled, true);
    }
    if (!scheduled) loop_.post([this] { serve_store(); });
}

void CoreThread::serve_store() {
    std::optional<storage::Lsn> durable;
    std::optional<storage::Lsn> want_snapshot;
    std::optional<storage::Lsn> retired;
    std::vector<LoadedBatch> reads;
    std::vector<LoadedPage> pages;
    std::uint64_t settled_page_bytes = 0;
    {
        const std::lock_guard lock(store_mailbox_.mutex);
        durable = std::exchange(store_mailbox_.durable, std::nullopt);
        want_snapshot = std::exchange(store_mailbox_.want_snapshot, std::nullopt);
        retired = std::exchange(store_mailbox_.retired, std::nullopt);
        reads.swap(store_mailbox_.reads);
        pages.swap(store_mailbox_.pages);
        settled_page_bytes = std::exchange(store_mailbox_.settled_page_bytes, 0);
        store_mailbox_.scheduled = false;
    }
    const Time now = clock_.now();
    if (durable) core_.on_durable(*durable, now);
    if (retired) core_.on_retired(*retired, now);
    for (LoadedBatch& batch : reads) core_.on_read(std::move(batch), now);
    for (LoadedPage& page : pages) core_.on_page(std::move(page), now);
    if (settled_page_bytes) core_.on_pages_settled(settled_page_bytes, now);
    if (want_snapshot) core_.on_want_snapshot(*want_snapshot, now);
    end_of_turn(now);
}

}  // namespace lvt::broker
