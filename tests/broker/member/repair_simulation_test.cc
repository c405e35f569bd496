// Gives clusters of two to five machines, some slow and some with small disks, two or three faults,
// each at a random step of the repair before it. The first fault may be a restore of all machines
// from different moments. World checks rules A and B on the way, and the run checks rule C:
//
//   A. A node never serves a state that its log contradicts.
//   B. A repair never lowers the number of faults that the cluster survives.
//   C. A repair ends. If faults have cost a group its majority, the repair says why it cannot.
#include "cluster/node/lineage.h"
#include "cluster/node/start_number.h"
#include "tests/broker/member/repair_node.h"
#include "tests/storage/seeds.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <span>

namespace lvt::broker::repair {
namespace {

constexpr std::uint64_t kStepMs = 25;
constexpr std::uint64_t kRepairLimitMs = 60'000;
/// After this time without a majority, every repair has reported its obstacle.
constexpr std::uint64_t kReportLimitMs = 15'000;
constexpr std::size_t kMessagesPerShard = 40;
constexpr std::uint64_t kWallClockAtStartMs = 1'000'000;

class RepairRun {
public:
    explicit RepairRun(std::uint64_t seed)
        : world_(seed), size_(std::min<std::size_t>(2 + world_.below(5), 5)), copies_(size_) {
        world_.charter.cluster = cluster::ClusterId{77};
        // The last machine is no founder, and is lost while it joins.
        world_.machines.resize(size_ + 1);
        for (std::size_t i = 0; i <= size_; ++i) {
            Machine& machine = world_.machines[i];
            machine.port = static_cast<std::uint16_t>(i + 1);
            machine.disk.member.state.id = NodeId{world_.random.next() | 1};
            machine.latency_ms = world_.below(4) == 0 ? world_.below(80) : 0;
            machine.pause_max_ms = world_.below(6) == 0 ? 1 + world_.below(700) : 0;
            // A small disk has room for each shard once.
            const std::uint64_t copies = world_.below(2) == 0 ? 1 : 10;
            machine.capacity_bytes = copies * size_ * (kMessagesPerShard + 1) * kMessageBytes;
            if (i < size_)
                world_.charter.founders.push_back(
                    {machine.id(), "rabbit@host", "host", machine.port, 1});
        }
        std::ranges::sort(world_.charter.founders, {}, &cluster::Peer::id);
    }

    void play() {
        set_up();
        std::uint64_t faults = 2 + world_.below(2);
        if (world_.below(3) == 0) {
            restore_all();
            faults -= 1 + world_.below(2);
            pass(world_.below(8000));
        }
        for (; faults > 0; --faults) {
            inject_fault();
            pass(world_.below(2) == 0 ? world_.below(800) : world_.below(6000));
        }
        if (await_repairs()) check_outcome();
    }

private:
    std::span<Machine> founders() { return std::span(world_.machines).first(size_); }

    template <class Condition>
    void await(const Condition& condition, std::string_view rule) {
        const std::uint64_t limit_ms = world_.now_ms + kRepairLimitMs;
        while (!condition() && world_.now_ms < limit_ms && !world_.has_failed) pass(200);
        world_.expect(condition(), world_.machines.front(), rule);
    }

    void set_up() {
        for (Machine& machine : founders()) {
            machine.disk.member.state.cluster = world_.charter;
            machine.disk.member.state.book = world_.charter.founders;
            start(machine);
        }
        Node& first = *world_.machines.front().node;
        await([&] { return first.topology().shards().size() == size_; }, "shards are founded");
        std::vector<NodeId> homes;
        for (const auto& [shard, place] : first.topology().shards()) {
            if (world_.below(3) == 0) continue;
            homes.push_back(shard);
            used_shards_.push_back(shard);
        }
        for (Machine& machine : founders()) {
            machine.disk.member.has_local_messages = true;
            if (world_.below(2) == 0) homes.push_back(machine.id());
        }
        std::vector<MetadataCommand> commands{RaiseFeatureLevel{}, PutVhost{"/"}};
        for (const NodeId home : homes) {
            const storage::QueueUid uid(commands.size());
            commands.emplace_back(PutQueue{"/", to_text(home), uid, true, false, false, {}, home});
        }
        first.propose(std::move(commands), [] {});
        await(
            [&] {
                return is_repaired() && std::ranges::all_of(founders(), [](const Machine& one) {
                           return !one.node->topology().vhosts().empty();
                       });
            },
            "the cluster starts");
        for (Machine& machine : founders()) {
            machine.node->publish(kMessagesPerShard / 2, kMessagesPerShard);
            copies_[machine.port - 1].push_back(machine.disk);
        }
        pass(world_.below(1500));
    }

    void inject_fault() {
        const std::uint64_t kind = world_.below(8);
        Machine& newcomer = world_.machines.back();
        if (kind == 0 && size_ > 2 && newcomer.disk.member.state.starts == 0)
            return start(newcomer);
        if (kind <= 1) return start(world_.machines[world_.below(size_)]);
        // The faults that cost data hit a minority, or one of two machines.
        Machine& victim = world_.machines[world_.below(size_ == 5 ? 2 : 1)];
        victim.is_hit = true;
        has_lost_data_ = true;
        if (kind > 3 && size_ > 2) return set_aside(victim);
        std::vector<Disk>& copies = copies_[victim.port - 1];
        victim.node.reset();
        pass(1000 + world_.below(1000));
        world_.note(victim, "is restored from a copy");
        victim.disk = copies[world_.below(copies.size())];
        rolled_back_.insert(victim.id());
        for (const auto& [shard, replica] : victim.disk.member.replicas) forget_lost_history(shard);
        start(victim);
    }

    /// A majority of a shard that was rolled back may continue from what it still has, as after a
    /// restore of all machines. The third replica then diverges.
    void forget_lost_history(NodeId shard) {
        std::size_t replicas = 0;
        std::set<Bytes> kept;
        cluster::LogIndex applied;
        for (const Machine& machine : founders()) {
            const auto found = machine.disk.member.replicas.find(shard);
            if (!rolled_back_.contains(machine.id()) || found == machine.disk.member.replicas.end())
                continue;
            ++replicas;
            kept.insert(found->second.messages.begin(), found->second.messages.end());
            applied = std::max(applied, found->second.applied);
        }
        if (2 * replicas <= ShardPlace::kCopies) return;
        std::erase_if(
            world_.confirmed[shard], [&](const Bytes& one) { return !kept.contains(one); });
        std::erase_if(world_.digests, [&](const auto& one) {
            return one.first.first == shard && one.first.second > applied;
        });
    }

    void restore_all() {
        const auto confirmed = world_.confirmed;
        const bool changes_definitions = world_.below(2) == 0;
        std::vector<Machine*> order;
        for (Machine& machine : founders())
            order.insert(
                order.begin() + static_cast<long>(world_.below(order.size() + 1)), &machine);
        for (Machine* const machine : order) {
            world_.note(*machine, "takes its snapshot");
            copies_[machine->port - 1] = {machine->disk};
            if (changes_definitions) change_definitions(*machine->node);
            pass(world_.below(700));
        }
        for (Machine& machine : founders()) {
            machine.node.reset();
            machine.disk = copies_[machine.port - 1].front();
        }
        world_.confirmed = confirmed;
        world_.digests.clear();
        if (world_.below(2) == 0) std::ranges::sort(order, {}, &Machine::port);
        for (Machine* const machine : order) {
            start(*machine);
            pass(world_.below(2500));
        }
    }

    void change_definitions(Node& node) {
        node.propose({PutGlobalParameter{"p", std::to_string(world_.now_ms)}}, [] {});
    }

    /// A machine that has not rejoined yet has nothing to set aside, and only starts again.
    void set_aside(Machine& machine) {
        machine.node.reset();
        machine.is_hit = true;
        Disk& disk = machine.disk;
        if (disk.member.state.cluster) {
            world_.note(machine, "sets its data aside");
            copies_[machine.port - 1].push_back(disk);
            const NodeId old = machine.id();
            disk.set_aside.push_back({{to_text(old), old}, std::exchange(disk.member, {})});
            disk.member.state.id = cluster::successor_id(old, world_.random);
        }
        start(machine);
    }

    void start(Machine& machine) {
        world_.note(machine, "starts as " + to_text(machine.id()));
        std::uint64_t& starts = machine.disk.member.state.starts;
        const Milliseconds wall(kWallClockAtStartMs + world_.now_ms);
        starts = cluster::next_start_number(starts, wall, world_.random);
        machine.inbox.clear();
        machine.node = std::make_shared<Node>(world_, machine);
    }

    void pass(std::uint64_t duration_ms) {
        for (const std::uint64_t end_ms = world_.now_ms + duration_ms; world_.now_ms < end_ms;) {
            world_.now_ms += kStepMs;
            for (Machine& machine : world_.machines)
                if (machine.node && world_.now_ms >= machine.paused_until_ms) run(machine);
        }
    }

    void run(Machine& machine) {
        machine.node->run();
        if (world_.below(16) == 0) machine.node->publish(1, kMessagesPerShard);
        if (machine.pause_max_ms > 0 && world_.below(40) == 0)
            machine.paused_until_ms = world_.now_ms + world_.below(machine.pause_max_ms);
        if (machine.node->wants_set_aside())
            set_aside(machine);
        else if (&machine == &world_.machines.back() && machine.node->is_admitted())
            machine.node.reset();
    }

    bool is_served(NodeId shard) {
        return std::ranges::any_of(
            founders(), [shard](const Machine& one) { return one.node->serves(shard); });
    }

    bool has_majorities() {
        return std::ranges::all_of(
                   used_shards_, [this](NodeId shard) { return is_served(shard); }) &&
               std::ranges::any_of(founders(), [](const Machine& one) {
                   return one.node->is_admitted() && one.node->membership()->leads();
               });
    }

    bool is_whole(NodeId shard, const ShardPlace& place, NodeId self) {
        const auto members = std::ranges::count_if(
            founders(), [&](const Machine& one) { return place.has(one.id()); });
        const std::size_t copies = std::min(size_, ShardPlace::kCopies);
        return static_cast<std::size_t>(members) == copies && is_served(shard) &&
               (!place.has(self) || place.voters() == copies);
    }

    /// Returns true if every machine votes under its current ID and has no other one, and every
    /// queue has all its replicas.
    bool is_repaired() {
        return std::ranges::all_of(founders(), [this](const Machine& machine) {
            const Node& node = *machine.node;
            if (!node.has_joined() || node.is_repairing()) return false;
            const cluster::Configuration& members = node.membership()->configuration();
            const bool has_newcomer = members.role_of(world_.machines.back().id()).has_value();
            const auto& shards = node.topology().shards();
            return members.role_of(machine.id()) == cluster::Role::voter &&
                   members.voters() == size_ &&
                   members.members().size() == size_ + (has_newcomer ? 1 : 0) &&
                   std::ranges::all_of(used_shards_, [&](NodeId shard) {
                       return shards.contains(shard) &&
                              is_whole(shard, shards.at(shard), machine.id());
                   });
        });
    }

    /// Returns false if the repairs have not ended.
    bool await_repairs() {
        std::uint64_t worked_ms = world_.now_ms;
        const auto is_hopeless = [&] {
            if (has_majorities()) worked_ms = world_.now_ms;
            return has_lost_data_ && std::ranges::count_if(founders(), &Machine::is_hit) > 1 &&
                   world_.now_ms > worked_ms + kReportLimitMs;
        };
        // A rollback or a divergence is found only after some seconds.
        std::uint64_t busy_ms = world_.now_ms;
        const auto is_over = [&] {
            if (!is_repaired()) busy_ms = world_.now_ms;
            return world_.now_ms > busy_ms + 2500;
        };
        await([&] { return is_over() || is_hopeless(); }, "C: a repair ends");
        if (is_repaired()) return !world_.has_failed;
        const bool is_reported = std::ranges::any_of(
            founders(), [](const Machine& one) { return !one.node->problems().empty(); });
        world_.expect(is_reported, world_.machines.front(), "C: a repair that cannot end says so");
        return false;
    }

    void check_outcome() {
        const auto is_complete = [this](NodeId shard) {
            return std::ranges::all_of(founders(), [&](const Machine& one) {
                if (!one.node->topology().shards().at(shard).has(one.id())) return true;
                const std::set<Bytes>& all = world_.confirmed[shard];
                const auto& own = one.disk.member.replicas.at(shard).messages;
                return std::ssize(all) == std::ranges::count_if(own, [&](const Bytes& message) {
                           return all.contains(message);
                       });
            });
        };
        await(
            [&] { return std::ranges::all_of(used_shards_, is_complete); },
            "A: every replica gets all confirmed messages");
        for (Machine& machine : founders()) {
            const Topology& topology = machine.node->topology();
            topology.for_each_entry([&](const QueueEntry& queue) {
                if (queue.replicated || !cluster::is_same_node(queue.home, machine.id())) return;
                world_.expect(
                    queue.home == machine.id() && machine.disk.member.has_local_messages,
                    machine,
                    "B: an unreplicated queue keeps its messages");
            });
            world_.expect(
                topology.shards().size() == size_ || has_admitted_newcomer(),
                machine,
                "C: a repair adds no shard");
        }
    }

    bool has_admitted_newcomer() const {
        return world_.machines.back().disk.member.state.starts > 0;
    }

    World world_;
    const std::size_t size_;
    /// These are the earlier states of each founder's disk.
    std::vector<std::vector<Disk>> copies_;
    std::vector<NodeId> used_shards_;
    /// These members were restored from a copy while the others ran.
    std::set<NodeId> rolled_back_;
    bool has_lost_data_ = false;
};

void play_seeds(const std::vector<std::uint64_t>& seeds) {
    for (const std::uint64_t seed : seeds) {
        SCOPED_TRACE(fmt::format("LEVERET_SEED={}", seed));
        RepairRun(seed).play();
        if (testing::Test::HasFailure()) return;
    }
}

TEST(RepairSimulation, NoRepairMakesThingsWorseAndEveryRepairEnds) {
    play_seeds(storage::seeds(30));
}

/// Each of these seeds has found a bug that few others reach.
TEST(RepairSimulation, RareCombinationsOfFaults) {
    play_seeds({55, 72, 134, 238, 710, 975, 1445, 1497, 1992, 3447, 6351, 6684, 7219, 17463});
}

}  // namespace
}  // namespace lvt::broker::repair
