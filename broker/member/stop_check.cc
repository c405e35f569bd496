#include "broker/member/stop_check.h"

#include "broker/core/definitions/service_list.h"
#include "broker/core/replication/queue_migration.h"
#include "broker/core/topology/replicate_parameter.h"
#include "broker/management/views/leader_balance.h"
#include "broker/management/views/quorum_critical.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include <algorithm>
#include <map>

namespace lvt::broker {
namespace {

/// A healthy follower learns the commit index with the next heartbeat, so it is asked again.
constexpr int kStopProbeAttempts = 10;
constexpr Milliseconds kStopProbeInterval{100};

/// Reads a member's reply to shard_question(). Returns the index up to which its replica is complete.
std::optional<std::uint64_t> replica_progress(const MemberSaid::Told& reply) {
    boost::system::error_code error;
    const boost::json::value parsed = boost::json::parse(reply.text, error);
    if (reply.code != 200 || error || !parsed.is_object()) return std::nullopt;
    const boost::json::object& row = parsed.get_object();
    const auto* const state = row.if_contains("Raft State");
    if (state == nullptr || *state == "receive_snapshot") return std::nullopt;
    const auto number = [&](std::string_view key) -> std::optional<std::uint64_t> {
        const auto* const value = row.if_contains(key);
        if (value == nullptr || !value->is_int64()) return std::nullopt;
        return static_cast<std::uint64_t>(value->get_int64());
    };
    const auto committed = number("Commit Index");
    const auto stored = number("Stored Index");
    if (!committed || !stored) return std::nullopt;
    return std::min(*committed, *stored);
}

/// Returns true if the queue's messages are only on this node, and are due to be replicated.
bool is_not_replicated_yet(
    const QueueEntry& queue, Replicate which, const std::vector<MemberFacts>& cluster) {
    if (queue.replicated || !queue.here || which == Replicate::none) return false;
    if (cluster.size() < ShardPlace::kCopies) return false;
    if (!queue.delays_for) return is_due_to_migrate(which, queue);
    const Queue& here = *queue.here;
    return here.order.ready() + here.delayed->size() + here.waiting() + here.in_transit > 0;
}

}  // namespace

struct StopCheck::Check {
    std::vector<MemberFacts> cluster;
    Done done;
    /// The other voters that have caught up, by shard.
    std::map<cluster::NodeId, std::size_t> caught_up;
    /// It counts run() itself, so that the check does not end before all probes have begun.
    std::size_t open_probes = 1;
};

void StopCheck::run(std::vector<MemberFacts> cluster, Done done) {
    const auto check = std::make_shared<Check>();
    check->cluster = std::move(cluster);
    check->done = std::move(done);
    // The nodes in service reach each other.
    const ServiceList in_service = nodes_in_service(core_.topology());
    for (const ShardStatus& own : core_.shard_status()) {
        // The end of a leader's log may hold the promotion of a new replica.
        const auto index = own.state == cluster::GroupState::leader ? own.last : own.committed;
        for (const ShardPlace::Member& member : core_.topology().shards().at(own.shard).members) {
            if (member.id == members_.self || member.part == ShardPart::left) continue;
            if (!member.votes || !member.online || !in_service.contains(member.id)) continue;
            ++check->open_probes;
            probe(check, {own.shard, member.id, index.value(), kStopProbeAttempts});
        }
    }
    finish_probe(*check);
}

void StopCheck::probe(const std::shared_ptr<Check>& check, Probe probe) {
    --probe.attempts;
    members_.ask(
        InquiryKind::http,
        shard_question(probe.shard),
        probe.member,
        [this, check, probe](const std::vector<MemberSaid>& replies) {
            if (replies.empty()) return finish_probe(*check);
            const std::optional<MemberSaid::Told>& reply = replies.front().told;
            const auto progress = reply ? replica_progress(*reply) : std::nullopt;
            const bool has_caught_up = progress && *progress >= probe.index;
            if (has_caught_up) ++check->caught_up[probe.shard];
            if (has_caught_up || !progress || probe.attempts == 0) return finish_probe(*check);
            timer_.await(
                kStopProbeInterval,
                [] { return false; },
                [this, check, probe](bool) { this->probe(check, probe); });
        });
}

void StopCheck::finish_probe(Check& check) const {
    if (--check.open_probes > 0) return;
    const Topology& topology = core_.topology();
    const Replicate which = replicate_in_force(topology, configured_);
    boost::json::array queues;
    topology.for_each_entry([&](const QueueEntry& queue) {
        const bool is_critical = queue.replicated
                                     ? queue.shard->has(topology.node()) &&
                                           2 * check.caught_up[queue.home] <= queue.shard->voters()
                                     : is_not_replicated_yet(queue, which, check.cluster);
        if (is_critical) queues.push_back(describe_queue(queue));
    });
    check.done(std::move(queues));
}

}  // namespace lvt::broker
