#include "broker/core/definitions/service.h"

#include "broker/core/context/flow_control.h"
#include "broker/core/context/peers.h"
#include "broker/core/context/sessions.h"
#include "broker/core/definitions/cluster_changes.h"

namespace lvt::broker {
namespace {

SessionId sender_id(const LaneCommand& command) {
    return std::visit([](const auto& one) { return one.session; }, command);
}

/// No client could use a queue while the node did not serve, so the time of x-expires starts again.
void serve_until(CoreContext& core, Milliseconds end) {
    if (!core.serves())
        core.topology.for_each_queue([&core](Queue& queue) { queue.last_used = core.elapsed(); });
    core.serves_until = end;
}

void end_stream(CoreContext& core, Peers& peers, RemoteNode& peer) {
    peers.end_stream(peer);
    core.output.expelled.push_back(peer.id);
}

}  // namespace

void Service::check() {
    if (core_.serves()) return;
    // A stop does not wait for a lease.
    if (!core_.is_out_of_service && (has_lost_lease() || core_.stopping)) leave();
    if (has_lost_lease()) changes_.withdraw(core_.now.monotonic);
}

bool Service::hold(LaneIndex lane, CommandBatch& batch) {
    if (core_.serves() || core_.is_out_of_service) return false;
    for (LaneCommand& command : batch) {
        if (SessionState* const session = sessions_.find(lane, sender_id(command)))
            flow_control_.set(*session, ThrottleReason::lease, true);
        held_.emplace_back(lane, std::move(command));
    }
    batch.clear();
    return true;
}

void Service::run_held_commands() {
    for (auto& [lane, command] : std::exchange(held_, {})) {
        if (SessionState* const session = sessions_.find(lane, sender_id(command)))
            flow_control_.set(*session, ThrottleReason::lease, false);
        sessions_.perform(lane, std::move(command));
    }
}

void Service::on_joined() {
    has_joined_ = true;
    enter();
}

bool Service::on_lease(Milliseconds until) {
    check();
    if (is_expelled_) {
        lease_until_ = std::min(lease_until_, until);
        return false;
    }
    lease_until_ = until;
    if (!core_.is_out_of_service) serve_until(core_, until);
    enter();
    if (core_.serves()) run_held_commands();
    return true;
}

void Service::enter() {
    if (!has_joined_ || token_ != 0 || core_.stopping || lease_until_ <= core_.now.monotonic)
        return;
    token_ = core_.random.next() | 1U;
    entry_proposal_ =
        changes_.propose(entering(core_.node.id, {core_.node.starts, token_}), Proposal::Nothing{});
}

void Service::leave() {
    if (is_listed_)
        core_.log.log(
            LogLevel::warning, "cluster: this node leaves service, and closes its connections");
    core_.is_out_of_service = true;
    core_.serves_until = {};
    token_ = 0;
    is_listed_ = is_expelled_ = false;
    for (const auto& lane : sessions_.all()) {
        for (const auto& session : lane)
            if (session) sessions_.cut_off(*session, kOutOfService);
    }
    changes_.withdraw(Milliseconds::max());
    // A stream would otherwise deliver its commands when it resumes.
    for (const auto& [node, peer] : peers_.all())
        if (peer->up) end_stream(core_, peers_, *peer);
    listener_.on_left_service();
    run_held_commands();
}

void Service::on_definitions() {
    const ServiceList before = std::exchange(list_, nodes_in_service(core_.topology));
    for (const auto& [node, entry] : before) {
        RemoteNode* const peer = list_.contains(node) ? nullptr : peers_.reachable(node);
        if (peer && peer->starts == entry.starts) end_stream(core_, peers_, *peer);
    }
    if (token_ == 0 || !changes_.is_applied(entry_proposal_)) return;
    const auto own = list_.find(core_.node.id);
    if (own == list_.end() || own->second.token != token_) {
        core_.serves_until = {};
        is_expelled_ = is_listed_;
        if (is_expelled_) return;
        leave();
        return enter();
    }
    if (std::exchange(is_listed_, true)) return;
    core_.log.log(LogLevel::info, "cluster: this node is in service");
    core_.is_out_of_service = false;
    serve_until(core_, lease_until_);
}

void Service::expel(ClusterNode lost) {
    const std::optional<ChangeDefinitions> change = expulsion(core_.topology, lost);
    if (!change) return;
    core_.log.log(
        LogLevel::info,
        "cluster: node {:016x} is expelled, so its exclusive and non-durable queues are deleted",
        lost.id.value());
    (void)changes_.propose(*change, Proposal::Nothing{});
}

std::optional<Milliseconds> Service::next_deadline() const {
    if (lease_until_ == Milliseconds::max()) return std::nullopt;
    const Milliseconds leaves_at = lease_until_ + kPauseMax;
    if (!core_.is_out_of_service) return leaves_at;
    return changes_.first_deadline().transform(
        [leaves_at](Milliseconds deadline) { return std::max(deadline, leaves_at); });
}

}  // namespace lvt::broker
