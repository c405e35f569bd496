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
    thread.loop().post([this] { ask(); });
}

void LeaseRenewal::ask() {
    const Milliseconds now = clock_.now().monotonic;
    server_.ask_for_lease(
        {self_.id,
         self_.starts,
         static_cast<std::uint64_t>(now.count()),
         core_.topology().applied().index,
         now < until_});
    timer_.arm_at_latest(now + Milliseconds(cluster::kRenewalMs), now);
}

void LeaseRenewal::on_grant(const cluster::LeaseGrant& grant) {
    const Milliseconds until = grant.until_ms == cluster::kEndlessLease
                                   ? Milliseconds::max()
                                   : Milliseconds(static_cast<std::int64_t>(grant.until_ms));
    if (until <= clock_.now().monotonic) return;
    // The endless lease of a single member ends with the first grant after another one has joined.
    until_ = until_ == Milliseconds::max() ? until : std::max(until_, until);
    thread_.run_turn([this](Core& core, Time now) { core.on_lease(until_, now); });
    // That turn has withdrawn the proposals that must not get the new echo.
    server_.set_echo(grant.granted);
}

}  // namespace lvt::broker
