#include "broker/member/lease_renewal.h"

#include "broker/core/topology/topology.h"

#include <algorithm>

namespace lvt::broker {

LeaseRenewal::LeaseRenewal(
    Core& core, CoreThread& thread, ClusterServer& server, const Clock& clock)
    : core_(core),
      thread_(thread),
      server_(server),
      clock_(clock),
      self_(server.node()),
      timer_(thread.loop(), [this] { ask(); }) {
    core.on_lease(until_, clock.now());
    server.set_stream_lease(until_);
    thread.loop().post([this] { ask(); });
}

void LeaseRenewal::ask() {
    const Milliseconds now = clock_.now().monotonic;
    std::vector<cluster::NodeId> awaited = server_.unreached_for(cluster::kAwaitedMs);
    std::erase_if(awaited, [this](cluster::NodeId peer) { return !core_.awaits(peer); });
    server_.ask_for_lease(
        {self_.id,
         self_.starts,
         static_cast<std::uint64_t>(now.count()),
         core_.topology().applied().index,
         now < until_,
         server_.unreached_for(cluster::kUnreachedMs),
         std::move(awaited)});
    timer_.arm_at_latest(now + Milliseconds(cluster::kRenewalMs), now);
}

void LeaseRenewal::on_grant(const cluster::LeaseGrant& grant) {
    const Milliseconds until = grant.until_ms == cluster::kEndlessLease
                                   ? Milliseconds::max()
                                   : Milliseconds(static_cast<std::int64_t>(grant.until_ms));
    if (until <= clock_.now().monotonic) return;
    // The endless lease of a single member ends with the first grant after another one has joined.
    const Milliseconds longest = until_ == Milliseconds::max() ? until : std::max(until_, until);
    bool is_taken = false;
    thread_.run_turn([&](Core& core, Time now) { is_taken = core.on_lease(longest, now); });
    if (!is_taken) return;
    server_.set_stream_lease(until_ = longest);
    // That turn has withdrawn the proposals that must not get the new echo.
    server_.set_echo(grant.granted);
}

}  // namespace lvt::broker
