#include "broker/links/runtime/link_supervisor.h"

#include "broker/core/core.h"
#include "broker/core/definitions/link_records.h"
#include "broker/core/queue/memory_share.h"
#include "broker/core/topology/topology.h"
#include "broker/links/runtime/link.h"
#include "broker/links/runtime/link_runner.h"
#include "broker/net/lanes/core_thread.h"
#include "protocol/base/parse_number.h"

#include <algorithm>
#include <future>
#include <map>

namespace lvt::broker {
namespace {

/// LinkBudget charges the links that no definition pays for to the memory that cannot be paged out.
/// Only the core's thread may use it. The core must outlive it.
class LinkBudget {
public:
    explicit LinkBudget(Core& core) : core_(core) {}

    /// Charges the links that this node should run, and releases all others. A link keeps its
    /// charge, so a new one never displaces one that runs.
    void charge(const std::vector<const LinkPlan*>& plans);
    /// Returns whether the last charge() found no room for the link.
    bool is_refused(const LinkId& id) const { return refused_.contains(id); }

private:
    Core& core_;
    std::map<LinkId, MemoryShare> shares_;
    std::set<LinkId> refused_;
};

void LinkBudget::charge(const std::vector<const LinkPlan*>& plans) {
    std::map<LinkId, MemoryShare> kept;
    std::uint64_t total = 0;
    for (const LinkPlan* const plan : plans) {
        auto share = shares_.extract(plan->id);
        if (!share) continue;
        total += share.mapped().bytes();
        kept.insert(std::move(share));
    }
    shares_ = std::move(kept);
    refused_.clear();
    for (const LinkPlan* const plan : plans) {
        if (plan->unpaid_bytes == 0 || shares_.contains(plan->id)) continue;
        // Links leave a third of the room free, for their own connections and for clients.
        MemoryShare share;
        if (core_.reserve_memory(share, plan->unpaid_bytes, total / 2)) {
            total += share.bytes();
            shares_.emplace(plan->id, std::move(share));
        } else {
            refused_.insert(plan->id);
        }
    }
}

constexpr Milliseconds kPlanInterval{100};
constexpr Milliseconds kSaveInterval{1000};
constexpr Milliseconds kLastSaveTimeout{1000};
/// Links run this long without a leader, so that an election does not restart them.
constexpr Milliseconds kElectionGrace{5000};
constexpr const char* kNoRoomForLink =
    "the link does not fit the memory that vm_memory_high_watermark leaves for definitions, links "
    "and clients; it starts when there is room";

using LinkCommands = std::vector<MetadataCommand>;

Bytes record_of(LinkRecord type, const LinkId& id) {
    return link_record_name(type, id.vhost, id.kind, id.name);
}

Bytes stored(const Topology& topology, LinkRecord type, const LinkId& id) {
    const auto found = topology.global_parameters().find(record_of(type, id));
    return found == topology.global_parameters().end() ? Bytes() : found->second;
}

Bytes owner_value(cluster::NodeId node) { return std::to_string(node.value()); }

const LinkMembers::Member* owner_of(
    const Topology& topology, const LinkMembers& cluster, const LinkId& id) {
    const Bytes owner = stored(topology, LinkRecord::owner, id);
    for (const LinkMembers::Member& member : cluster.members)
        if (owner_value(member.id) == owner) return &member;
    return nullptr;
}

bool is_stopped(const Topology& topology, const LinkPlan& plan) {
    return !std::ranges::all_of(
        plan.parameters, [&](const VhostParameter& one) { return is_started(topology, one); });
}

bool can_run(const Topology& topology, const LinkPlan& plan) {
    return plan.fault.empty() && !is_stopped(topology, plan);
}

LinkProgress stored_progress(const Topology& topology, const LinkId& id) {
    return decode_link_progress(stored(topology, LinkRecord::progress, id));
}

/// A link stays with its owner while that is available, unless its preferred node is. Otherwise it
/// goes to the member with the fewest links.
void choose_owners(
    const Topology& topology, const LinkMembers& cluster, const std::vector<LinkPlan>& plans,
    LinkCommands& commands) {
    std::map<cluster::NodeId, std::size_t> loads;
    for (const LinkMembers::Member& member : cluster.members)
        if (member.available) loads[member.id] = 0;
    std::vector<const LinkPlan*> homeless;
    for (const LinkPlan& plan : plans) {
        if (!can_run(topology, plan)) continue;
        const LinkMembers::Member* const owner = owner_of(topology, cluster, plan.id);
        if (owner && owner->available &&
            (owner->id == plan.preferred || !loads.contains(plan.preferred)))
            ++loads[owner->id];
        else if (!loads.empty())
            homeless.push_back(&plan);
    }
    for (const LinkPlan* const plan : homeless) {
        auto chosen = loads.find(plan->preferred);
        if (chosen == loads.end())
            chosen =
                std::ranges::min_element(loads, {}, [](const auto& one) { return one.second; });
        ++chosen->second;
        commands.emplace_back(
            PutGlobalParameter{record_of(LinkRecord::owner, plan->id), owner_value(chosen->first)});
    }
}

void delete_unused_records(
    const Topology& topology, const std::set<LinkId>& defined, LinkCommands& commands) {
    const auto& all = topology.global_parameters();
    for (const LinkRecord type : {LinkRecord::owner, LinkRecord::restart, LinkRecord::progress}) {
        std::set<Bytes> used;
        for (const LinkId& id : defined) used.insert(record_of(type, id));
        const Bytes prefix = Bytes(kLinkRecordPrefix) + static_cast<char>(type);
        for (auto at = all.lower_bound(prefix); at != all.end() && at->first.starts_with(prefix);
             ++at)
            if (!used.contains(at->first)) commands.emplace_back(DeleteGlobalParameter{at->first});
    }
}

}  // namespace

class LinkSupervisor::State {
public:
    explicit State(Parts given) : parts(std::move(given)) {}

    const Topology& topology() const { return parts.core.topology(); }
    LinkMembers members() const {
        return parts.members ? parts.members() : LinkMembers{{}, true, true, true};
    }

    void check() {
        if (parts.inspects_backup && !of_backup_ && parts.is_serving()) {
            std::map<LinkId, Bytes> found;
            for (const LinkPlan& plan : sorted_plans()) found.emplace(plan.id, plan.settings);
            of_backup_ = std::move(found);
        }
        if (!timer_ && !has_link_records(topology())) return;
        if (!timer_)
            timer_ = std::make_unique<LoopTimer>(parts.thread.loop(), [this] { reconcile(); });
        timer_->arm_at_latest(planned_at_ + kPlanInterval, parts.clock.now().monotonic);
    }

    std::vector<LinkRunner::Report> reports() const {
        const std::lock_guard lock(mutex_);
        return runner_ ? runner_->reports() : std::vector<LinkRunner::Report>();
    }

    void skip_delays(Milliseconds duration) {
        const std::lock_guard lock(mutex_);
        if (runner_) runner_->skip_delays(duration);
    }

    bool is_idle() const {
        const std::lock_guard lock(mutex_);
        return !runner_ || runner_->is_idle();
    }

    std::uint64_t memory_bytes() const {
        const std::lock_guard lock(mutex_);
        return runner_ ? runner_->memory_bytes() : 0;
    }

    std::uint64_t spilled_bytes() const {
        const std::lock_guard lock(mutex_);
        return runner_ ? runner_->spilled_bytes() : 0;
    }

    /// Returns the status of a link that no node reports.
    LinkStatus status_of(const LinkPlan& plan, const LinkMembers& cluster) const {
        LinkStatus status;
        status.id = plan.id;
        status.details = plan.details;
        status.changed_at = parts.clock.now().wall;
        const LinkMembers::Member* const owner = owner_of(topology(), cluster, plan.id);
        status.node = owner ? owner->name : parts.node_name;
        if (is_stopped(topology(), plan)) {
            status.state = LinkState::stopped;
            status.changed_at = created_at_;
            status.error = "its parameter dates from a version without links; restart it to run it";
            return status;
        }
        if (!plan.fault.empty())
            status.error = plan.fault;
        else if (!cluster.has_majority)
            status.error = "this node does not reach the majority of its cluster";
        else if (owner ? !owner->available : !parts.members && !parts.is_serving())
            status.error = fmt::format("node {} is down or does not accept clients", status.node);
        else if (budget.is_refused(plan.id))
            status.error = kNoRoomForLink;
        if (!status.error.empty()) status.state = LinkState::failed;
        status.last_error = status.error;
        if (!status.error.empty()) status.last_error_at = status.changed_at;
        return status;
    }

    void stop() {
        std::unique_lock lock(mutex_);
        stopped_ = true;
        const std::unique_ptr<LinkRunner> runner = std::move(runner_);
        lock.unlock();
        if (!runner) return;
        runner->stop();
        const auto saved = std::make_shared<std::promise<void>>();
        const std::future<void> done = saved->get_future();
        parts.thread.loop().post([this, saved, reports = runner->reports()] {
            LinkCommands commands;
            if (members().has_majority) record(reports, sorted_plans(), true, commands);
            if (commands.empty()) return saved->set_value();
            parts.thread.administer(
                ChangeDefinitions{std::move(commands)},
                [saved](const AdminReply&) { saved->set_value(); });
        });
        done.wait_for(kLastSaveTimeout);
    }

    /// The records become part of the plans. So a link restarts with a new restart record, and
    /// starts afresh if its parameter was deleted and set again since the last plan.
    std::vector<LinkPlan> sorted_plans() const {
        std::vector<LinkPlan> plans = parts.plan();
        for (LinkPlan& plan : plans) {
            for (const VhostParameter& one : plan.parameters) {
                const Bytes started =
                    stored(topology(), LinkRecord::started, {one.component, one.vhost, one.name});
                const Bytes created = started.substr(0, started.find(kSetAgainSeparator));
                plan.source += ' ' + (plan.is_finite ? started : created);
                plan.stream += ' ' + created;
            }
            plan.settings += plan.source + ' ' + stored(topology(), LinkRecord::restart, plan.id);
            if (plan.fault.empty() && is_of_backup(plan))
                plan.fault = "serve --isolated runs no stored link; restart it to run it";
        }
        std::ranges::sort(plans, {}, &LinkPlan::id);
        return plans;
    }

    static const LinkPlan* find(const std::vector<LinkPlan>& plans, const LinkId& id) {
        const auto found = std::ranges::lower_bound(plans, id, {}, &LinkPlan::id);
        return found != plans.end() && found->id == id ? &*found : nullptr;
    }

    const Parts parts;
    LinkBudget budget{parts.core};

private:
    bool is_of_backup(const LinkPlan& plan) const {
        if (!of_backup_) return false;
        const auto found = of_backup_->find(plan.id);
        return found != of_backup_->end() && found->second == plan.settings;
    }

    void reconcile() {
        const Milliseconds now = planned_at_ = parts.clock.now().monotonic;
        const std::vector<LinkPlan> plans = sorted_plans();
        const LinkMembers cluster = members();
        if (cluster.has_majority) grace_until_ = now + kElectionGrace;
        const bool awaits_leader = cluster.reaches_voters && now < grace_until_;
        const bool may_run = (cluster.has_majority || awaits_leader) && parts.is_serving();
        const Bytes self = owner_value(topology().node());
        std::vector<const LinkPlan*> own;
        std::set<LinkId> defined;
        for (const LinkPlan& plan : plans) {
            defined.insert(plan.id);
            const bool owned =
                !parts.members || stored(topology(), LinkRecord::owner, plan.id) == self;
            if (may_run && owned && can_run(topology(), plan)) own.push_back(&plan);
        }
        budget.charge(own);
        std::vector<LinkRunner::Wanted> wanted;
        for (const LinkPlan* const plan : own)
            if (!budget.is_refused(plan->id))
                wanted.push_back({*plan, stored_progress(topology(), plan->id), !writing_});
        keep_omitted(plans, defined);
        started_.clear();
        for (const LinkRunner::Wanted& one : wanted) started_.push_back(one.plan.id);
        if (cluster.has_majority && !writing_) {
            const std::vector<LinkRunner::Report> running = reports();
            const bool saves = now >= saved_at_ + kSaveInterval || wanted.size() < running.size();
            if (saves) saved_at_ = now;
            LinkCommands commands;
            record(running, plans, saves, commands);
            if (cluster.leads) choose_owners(topology(), cluster, plans, commands);
            if (cluster.leads) delete_unused_records(topology(), defined, commands);
            write(std::move(commands));
        }
        if (run(std::move(wanted), std::move(defined)) || !own.empty())
            timer_->arm_at_latest(now + kSaveInterval, now);
        else if (!has_link_records(topology()))
            timer_.reset();
    }

    /// A link that was merely not planned must not retire, which would delete its queue.
    void keep_omitted(const std::vector<LinkPlan>& plans, std::set<LinkId>& defined) const {
        for (const LinkPlan& plan : plans) {
            if (!plan.stands_for_omitted) continue;
            for (const LinkId& id : started_)
                if (id.kind == plan.id.kind && id.vhost == plan.id.vhost) defined.insert(id);
        }
    }

    /// Returns whether the links' thread exists afterwards.
    bool run(std::vector<LinkRunner::Wanted> wanted, std::set<LinkId> defined) {
        const std::lock_guard lock(mutex_);
        if (stopped_ || (wanted.empty() && (!runner_ || runner_->is_idle()))) {
            runner_.reset();
            return false;
        }
        if (!runner_)
            runner_ = std::make_unique<LinkRunner>(LinkRunner::Parts{
                parts.core,
                parts.thread.loop(),
                parts.clock,
                parts.log,
                parts.serve,
                [this] { check(); },
                parts.on_fatal,
                parts.spill_directory,
                parts.spill_allowance_bytes,
                parts.stated_volume});
        runner_->apply(
            std::move(wanted), std::move(defined), parts.watermark(), parts.disk_alarm_bytes());
        return true;
    }

    /// Deletes the parameters of finished links, and stores the progress of the others.
    void record(
        const std::vector<LinkRunner::Report>& running, const std::vector<LinkPlan>& plans,
        bool saves, LinkCommands& commands) const {
        for (const LinkRunner::Report& report : running) {
            const LinkPlan* const plan = find(plans, report.status.id);
            if (!plan || plan->settings != report.settings) continue;
            if (report.finished) {
                for (const VhostParameter& parameter : plan->parameters)
                    commands.emplace_back(DeleteGlobalParameter{*global_name(parameter)});
                continue;
            }
            const LinkProgress& progress = report.progress;
            if (!saves && progress.queues.empty()) continue;
            const LinkProgress old = stored_progress(topology(), plan->id);
            const bool differs = progress != old && !(progress.is_empty() && old.is_empty());
            if (saves ? differs : progress.queues != old.queues)
                commands.emplace_back(
                    PutGlobalParameter{
                        record_of(LinkRecord::progress, plan->id), encode_link_progress(progress)});
        }
    }

    void write(LinkCommands commands) {
        if (commands.empty()) return;
        writing_ = true;
        parts.thread.administer(
            ChangeDefinitions{std::move(commands)}, [this](const AdminReply& reply) {
                writing_ = false;
                if (reply.outcome == AdminOutcome::done) check();
            });
    }

    /// It exists only while there are links.
    std::unique_ptr<LoopTimer> timer_;
    const Milliseconds created_at_ = parts.clock.now().wall;
    Milliseconds planned_at_{0};
    Milliseconds grace_until_{0};
    Milliseconds saved_at_{0};
    bool writing_ = false;
    /// The last reconcile() wanted these links to run.
    std::vector<LinkId> started_;
    /// These are the settings of the links at the start (see Parts::inspects_backup).
    std::optional<std::map<LinkId, Bytes>> of_backup_;
    mutable std::mutex mutex_;
    std::unique_ptr<LinkRunner> runner_;  // guarded by mutex_
    bool stopped_ = false;                // guarded by mutex_
};

LinkSupervisor::LinkSupervisor(Parts parts) : state_(std::make_unique<State>(std::move(parts))) {}

LinkSupervisor::~LinkSupervisor() = default;

void LinkSupervisor::check() { state_->check(); }

std::uint64_t LinkSupervisor::memory_bytes() const { return state_->memory_bytes(); }

std::uint64_t LinkSupervisor::spilled_bytes() const { return state_->spilled_bytes(); }

void LinkSupervisor::skip_delays(Milliseconds duration) { state_->skip_delays(duration); }

bool LinkSupervisor::is_idle() const { return state_->is_idle(); }

void LinkSupervisor::stop() { state_->stop(); }

std::vector<LinkStatus> LinkSupervisor::local() const {
    std::vector<LinkStatus> statuses;
    const std::vector<LinkPlan> plans = state_->sorted_plans();
    if (plans.empty()) return statuses;
    for (LinkRunner::Report& report : state_->reports()) {
        const LinkPlan* const plan = State::find(plans, report.status.id);
        if (!plan || plan->settings != report.settings) continue;
        report.status.node = state_->parts.node_name;
        statuses.push_back(std::move(report.status));
    }
    const LinkMembers cluster = state_->members();
    for (const LinkPlan& plan : plans)
        if (can_run(state_->topology(), plan) ? state_->budget.is_refused(plan.id) : cluster.leads)
            statuses.push_back(state_->status_of(plan, cluster));
    return statuses;
}

void LinkSupervisor::list(Statuses done) const {
    const auto merge = [this, done = std::move(done)](const std::vector<std::string>& replies) {
        std::multimap<LinkId, LinkStatus> reported;
        for (const LinkStatus& one : local()) reported.emplace(one.id, one);
        for (const std::string& reply : replies)
            for (const LinkStatus& one : decode_link_statuses(reply)) reported.emplace(one.id, one);
        const LinkMembers cluster = state_->members();
        std::vector<LinkStatus> statuses;
        for (const LinkPlan& plan : state_->sorted_plans()) {
            LinkStatus& status = statuses.emplace_back(state_->status_of(plan, cluster));
            // Around a move, the previous owner may report the link too.
            for (auto [at, end] = reported.equal_range(plan.id); at != end; ++at)
                if (at->second.node == status.node) status = at->second;
            if (plan.warning.empty()) continue;
            std::string& warning = status.details["warning"];
            warning += (warning.empty() ? "" : "; ") + plan.warning;
        }
        done(std::move(statuses));
    };
    if (!state_->parts.ask_others || !has_link_records(state_->topology())) return merge({});
    state_->parts.ask_others(merge);
}

void LinkSupervisor::restart(const LinkId& id, std::function<void(AdminReply)> done) {
    const std::vector<LinkPlan> plans = state_->sorted_plans();
    const LinkPlan* const plan = State::find(plans, id);
    if (!plan) return done({AdminOutcome::not_found, id.name});
    ChangeDefinitions change;
    for (const VhostParameter& parameter : plan->parameters)
        change.commands.emplace_back(start_command(parameter));
    const Bytes count = stored(state_->topology(), LinkRecord::restart, id);
    change.commands.emplace_back(
        PutGlobalParameter{
            record_of(LinkRecord::restart, id),
            std::to_string(parse_number<std::uint64_t>(count).value_or(0) + 1)});
    state_->parts.thread.administer(std::move(change), std::move(done));
}

}  // namespace lvt::broker
