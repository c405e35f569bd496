#include "broker/member/catch_up_barrier.h"

#include "broker/core/replication/read_index.h"
#include "broker/core/topology/topology.h"
#include "broker/management/views/leader_balance.h"

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

namespace lvt::broker {
namespace {

/// The leader is asked again after this time, because a failover may have discarded its last entry.
constexpr Milliseconds kCatchUpAttemptTime{2000};
constexpr int kCatchUpAttempts = 15;

/// Parses a member's reply to shard_question().
std::optional<ReplicaReport> parse_replica_report(const MemberSaid& reply) {
    if (!reply.told || reply.told->code != 200) return std::nullopt;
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
        cluster::Term{static_cast<std::uint64_t>(term->get_int64())},
        cluster::LogIndex{static_cast<std::uint64_t>(last->get_int64())}};
}

std::optional<ShardStatus> own_replica(const Core& core, cluster::NodeId shard) {
    for (const ShardStatus& status : core.shard_status())
        if (status.shard == shard) return status;
    return std::nullopt;
}

std::optional<ReadIndex> read_index_from(
    const Core& core, cluster::NodeId shard, const std::vector<MemberSaid>& replies) {
    const std::optional<ShardStatus> own = own_replica(core, shard);
    if (!own) return std::nullopt;
    std::vector<ReplicaReport> reports{report_of(core.topology().node(), *own)};
    for (const MemberSaid& reply : replies)
        if (const auto report = parse_replica_report(reply)) reports.push_back(*report);
    return find_read_index(core.topology().shards().at(shard), *own, reports);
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

void CatchUpBarrier::wait_again(const Outcome& earlier, Done done) {
    if (!members_.ask) return done({});
    await_shards(
        std::make_shared<Wait>(Wait{std::move(done), {earlier.has_definitions, earlier.lagging}}));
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
        if (queue.shard != nullptr && queue.shard->has(topology.node()) &&
            !wait->outcome.lagging.contains(queue.home))
            shards.insert(queue.home);
    });
    if (shards.empty()) return wait->done(wait->outcome);
    wait->open_shards = shards.size();
    const int attempts = wait->outcome.has_definitions ? kCatchUpAttempts : 1;
    for (const cluster::NodeId shard : shards) await_shard(wait, shard, attempts);
}

void CatchUpBarrier::await_shard(
    const std::shared_ptr<Wait>& wait, cluster::NodeId shard, int attempts) {
    const auto finish = [this, wait, shard, attempts](std::optional<ReadIndex> reached) {
        if (!reached && attempts > 1) return await_shard(wait, shard, attempts - 1);
        if (reached)
            wait->outcome.reached[shard] = reached->index;
        else
            wait->outcome.lagging.insert(shard);
        if (--wait->open_shards == 0) wait->done(wait->outcome);
    };
    members_.ask(
        InquiryKind::http,
        shard_question(shard),
        std::nullopt,
        [this, shard, finish](const std::vector<MemberSaid>& replies) {
            const std::optional<ReadIndex> index = read_index_from(core_, shard, replies);
            const auto is_reached = [this, shard, index] {
                const auto own = own_replica(core_, shard);
                return index && own && index->is_reached_by(*own);
            };
            timer_.await(kCatchUpAttemptTime, is_reached, [finish, index](bool reached) {
                finish(reached ? index : std::nullopt);
            });
        });
}

}  // namespace lvt::broker
