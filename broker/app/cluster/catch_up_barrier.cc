#include "broker/app/cluster/catch_up_barrier.h"

#include "broker/core/topology/topology.h"
#include "broker/management/views/leader_balance.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include <algorithm>

namespace lvt::broker {
namespace {

/// The leader is asked again after this time, because a failover may have discarded its last entry.
constexpr Milliseconds kCatchUpAttemptTime{2000};
constexpr int kCatchUpAttempts = 15;

/// The state of one replica of a shard.
struct ReplicaReport {
    cluster::NodeId node;
    bool leads = false;
    std::uint64_t term = 0;
    std::uint64_t last = 0;
};

/// Parses a member's reply to "shard_status" (see quorum_control.cc).
std::optional<ReplicaReport> parse_replica_report(const MemberSaid& reply) {
    if (!reply.told || reply.told->code != 0) return std::nullopt;
    boost::system::error_code error;
    const boost::json::value parsed = boost::json::parse(reply.told->text, error);
    if (error || !parsed.is_object()) return std::nullopt;
    const boost::json::object& row = parsed.get_object();
    const auto* const state = row.if_contains("Raft State");
    const auto* const term = row.if_contains("Term");
    const auto* const last = row.if_contains("Log Index");
    if (state == nullptr || term == nullptr || last == nullptr) return std::nullopt;
    if (!state->is_string() || !term->is_int64() || !last->is_int64()) return std::nullopt;
    return ReplicaReport{
        reply.id,
        state->get_string() == "leader",
        static_cast<std::uint64_t>(term->get_int64()),
        static_cast<std::uint64_t>(last->get_int64())};
}

std::optional<ShardStatus> own_replica(const Core& core, cluster::NodeId shard) {
    for (const ShardStatus& status : core.shard_status())
        if (status.shard == shard) return status;
    return std::nullopt;
}

/// Returns an index that covers all entries committed before the members were asked. That is the
/// end of the leader's log, provided that a majority of the voters knows of no later term.
std::optional<std::uint64_t> find_read_index(
    const Core& core, cluster::NodeId shard, const std::vector<MemberSaid>& replies) {
    std::vector<ReplicaReport> reports;
    for (const MemberSaid& reply : replies)
        if (const auto report = parse_replica_report(reply)) reports.push_back(*report);
    if (const auto own = own_replica(core, shard))
        reports.push_back(
            {core.topology().node(),
             own->state == cluster::GroupState::leader,
             own->term.value(),
             own->last.value()});
    std::size_t voters = 0;
    std::size_t replied = 0;
    for (const ShardPlace::Member& member : core.topology().shards().at(shard).members) {
        if (member.part == ShardPart::left || !member.votes) continue;
        ++voters;
        if (std::ranges::find(reports, member.id, &ReplicaReport::node) != reports.end()) ++replied;
    }
    if (replied <= voters / 2) return std::nullopt;
    const auto newest = std::ranges::max_element(
        reports, {}, [](const ReplicaReport& one) { return std::pair(one.term, one.leads); });
    return newest->leads ? std::optional(newest->last) : std::nullopt;
}

}  // namespace

struct CatchUpBarrier::Wait {
    Done done;
    Outcome outcome;
    std::size_t open_shards = 0;
};

void CatchUpBarrier::wait(Done done) {
    if (!members_.ask) return done({});
    const auto wait = std::make_shared<Wait>();
    wait->done = std::move(done);
    // An empty proposal returns when this node has applied all changes before it. The second one
    // returns only after its log entry is in the journal, and with it the effects of those changes.
    await_definitions(wait, 2);
}

void CatchUpBarrier::await_definitions(const std::shared_ptr<Wait>& wait, int proposals) {
    thread_.administer(ChangeDefinitions{}, [this, wait, proposals](const AdminReply& reply) {
        wait->outcome.has_definitions = reply.outcome == AdminOutcome::done;
        if (wait->outcome.has_definitions && proposals > 1)
            await_definitions(wait, proposals - 1);
        else
            await_shards(wait);
    });
}

void CatchUpBarrier::await_shards(const std::shared_ptr<Wait>& wait) {
    const Topology& topology = core_.topology();
    std::set<cluster::NodeId> shards;
    topology.for_each_entry([&](const QueueEntry& queue) {
        if (queue.shard != nullptr && queue.shard->has(topology.node())) shards.insert(queue.home);
    });
    if (shards.empty()) return wait->done(wait->outcome);
    wait->open_shards = shards.size();
    const int attempts = wait->outcome.has_definitions ? kCatchUpAttempts : 1;
    for (const cluster::NodeId shard : shards) await_shard(wait, shard, attempts);
}

void CatchUpBarrier::await_shard(
    const std::shared_ptr<Wait>& wait, cluster::NodeId shard, int attempts) {
    const auto finish = [this, wait, shard, attempts](bool caught_up) {
        if (!caught_up && attempts > 1) return await_shard(wait, shard, attempts - 1);
        if (!caught_up) wait->outcome.lagging.insert(shard);
        if (--wait->open_shards == 0) wait->done(wait->outcome);
    };
    const boost::json::object question{
        {"verb", "shard_status"}, {"args", boost::json::object{{"shard", id_text(shard)}}}};
    members_.ask(
        InquiryKind::control,
        boost::json::serialize(question),
        std::nullopt,
        [this, shard, finish](const std::vector<MemberSaid>& replies) {
            const std::optional<std::uint64_t> index = find_read_index(core_, shard, replies);
            const auto is_recorded = [this, shard, index] {
                const auto own = own_replica(core_, shard);
                return index && own && !own->is_behind && !own->has_diverged &&
                       own->recorded.value() >= *index;
            };
            timer_.await(kCatchUpAttemptTime, is_recorded, finish);
        });
}

}  // namespace lvt::broker
