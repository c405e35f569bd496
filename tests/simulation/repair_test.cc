// Gives clusters of three to five nodes, some slow and some with small disks, two or three faults,
// each at a random step of the repair before it. The first fault may be a restore of all nodes from
// different moments. Reading the old data may fail. These rules hold:
//
//   A. A node never serves a state that its log contradicts.
//   B. A repair never lowers the number of faults that the cluster survives.
//   C. A repair ends. If faults have cost a group its majority, the repair says why it cannot.
#include "broker/core/topology/topology.h"
#include "broker/node/set_aside.h"
#include "cluster/node/lineage.h"
#include "tests/simulation/cluster.h"
#include "tests/simulation/stomp_client.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace lvt::broker::sim {
namespace {

using cluster::NodeId;

/// After this time without a majority, every repair has reported its obstacle.
constexpr Milliseconds kReportLimit{20'000};
constexpr Milliseconds kCheckInterval{200};
constexpr std::size_t kMessagesPerQueue = 24;
/// This many messages make a shard shorten its log.
constexpr std::size_t kMessagesOfLongQueue = 100;
/// The journal and the reserve for the disk alarm take as much as this many messages.
constexpr std::size_t kSpareMessages = 150;

class RepairRun {
public:
    explicit RepairRun(Cluster& cluster) : cluster_(cluster), platform_(cluster.platform) {}
    ~RepairRun() {
        cluster_.on_step = [] {};
    }
    RepairRun(const RepairRun&) = delete;
    RepairRun& operator=(const RepairRun&) = delete;

    void play() {
        set_up();
        std::uint64_t faults = 2 + platform_.below(2);
        if (cluster_.chance(3)) {
            restore_all();
            faults -= 1 + platform_.below(2);
            pass_up_to(8000);
        }
        for (; faults > 0; --faults) {
            inject_fault();
            pass_up_to(cluster_.chance(2) ? 800 : 6000);
        }
        if (await_repairs()) check_outcome();
    }

private:
    struct Snapshot {
        std::filesystem::path name;
        Milliseconds taken_at;
    };
    struct Machine {
        Node& node;
        /// A slow machine gets no processor time for up to this long.
        Milliseconds pause_max;
        /// This is the flow of its unreplicated queue, or null.
        Flow* local = nullptr;
        std::vector<Snapshot> snapshots = {};
        /// The last check found these stores on its disk.
        std::set<Content*> stores = {};
        NodeId first_id = {};
        /// A fault has cost the machine data, or a restore has made its data useless.
        bool is_hit = false;
        /// It was restored from a snapshot of this time while the others ran.
        std::optional<Milliseconds> rolled_back_to = {};
    };

    void pass_up_to(int limit_ms) { cluster_.pass(platform_.up_to(Milliseconds(limit_ms))); }
    auto count_hit() const { return std::ranges::count_if(machines_, &Machine::is_hit); }

    Flow& add_queue(const Bytes& name, const Node& home, bool is_replicated, std::size_t messages) {
        cluster_.declare(name, home, is_replicated);
        Flow& flow = cluster_.add_flow(name);
        // The number of messages stays within what a small disk holds.
        flow.outbox.resends = false;
        flow.outbox.limit = messages - kMessagesPerQueue / 2;
        limits_[&flow] = messages;
        cluster_.add(make_stomp_publisher(cluster_.nodes, flow, false));
        if (is_replicated) replicated_.push_back(&flow);
        return flow;
    }

    void set_up() {
        const std::size_t size = std::min<std::size_t>(3 + platform_.below(4), 5);
        const std::size_t all_messages = kMessagesOfLongQueue + size * kMessagesPerQueue;
        for (std::size_t i = 0; i < size; ++i) {
            Node& node = cluster_.add_node();
            if (cluster_.chance(4)) node.host.latency = platform_.up_to(Milliseconds(80));
            // A small disk has room for each message once.
            if (cluster_.chance(2))
                node.host.disk.capacity_bytes =
                    (all_messages + kSpareMessages) * kBodyBytes * kDiskScale;
            machines_.push_back({node, Milliseconds(cluster_.chance(6) ? 700 : 0)});
        }
        cluster_.form();
        const Node& first = cluster_.any_node();
        add_queue("long", first, true, kMessagesOfLongQueue);
        for (Machine& machine : machines_) {
            const Node& node = machine.node;
            machine.first_id = node.topology().node();
            const Bytes name = fmt::format("queue-{}", node.host.number);
            if (&node != &first && !cluster_.chance(3))
                add_queue(name, node, true, kMessagesPerQueue);
            if (cluster_.chance(2))
                machine.local = &add_queue("local-" + name, node, false, kMessagesPerQueue);
        }
        const auto is_done = [](const Flow& flow) { return flow.outbox.is_done(); };
        cluster_.await([&] { return std::ranges::all_of(cluster_.flows, is_done); }, "it starts");
        cluster_.await([&] { return cluster_.all_nodes(has_short_logs); }, "a log is shortened");
        for (Machine& machine : machines_) take_snapshot(machine);
        cluster_.on_step = [this] { on_step(); };
        pass_up_to(1500);
    }

    static bool has_short_logs(const Node& node) {
        const NodeId home = node.find_queue("long")->home;
        return std::ranges::all_of(node.parts().core->shard_status(), [home](const auto& one) {
            return one.shard != home || one.snapshot.value() > 1;
        });
    }

    void take_snapshot(Machine& machine) {
        cluster_.story.note(machine.node.host, "TAKES A SNAPSHOT");
        machine.snapshots.push_back({machine.node.host.disk.take_snapshot(), platform_.now});
    }

    void restore(Machine& machine, const Snapshot& snapshot) {
        cluster_.story.note(
            machine.node.host, fmt::format("IS RESTORED TO {} ms", snapshot.taken_at.count()));
        machine.node.host.disk.restore(snapshot.name);
        machine.stores.clear();
    }

    /// Confirms that were on their way when the nodes ended arrive first.
    void kill(const std::vector<Machine*>& machines) {
        for (Machine* const machine : machines) machine->node.kill();
        cluster_.pass(Milliseconds(1000) + platform_.up_to(Milliseconds(1000)));
    }

    void inject_fault() {
        const std::uint64_t kind = platform_.below(8);
        if (kind == 0 && !has_had_newcomer_) {
            has_had_newcomer_ = true;
            return newcomer_.emplace(platform_, cluster_.story).start(&cluster_.any_node());
        }
        if (kind <= 1) return restart(cluster_.any_node());
        // The faults that cost data hit a minority.
        Machine& victim = machines_[platform_.below(machines_.size() == 5 ? 2 : 1)];
        victim.is_hit = has_lost_data_ = true;
        kind > 3 ? set_aside(victim) : roll_back(victim);
        victim.node.start();
    }

    static void restart(Node& node) {
        node.kill();
        node.start();
    }

    /// A node that has not rejoined yet has nothing to set aside, and only starts again.
    void set_aside(Machine& machine) {
        machine.node.kill();
        Disk& disk = machine.node.host.disk;
        if (request_set_aside(disk.directory(), "the test has damaged the data").has_error())
            return;
        take_snapshot(machine);
        if (cluster_.chance(3))
            disk.rescue_fault =
                cluster_.chance(2) ? RescueFault::cannot_open : RescueFault::loses_a_message;
    }

    void roll_back(Machine& victim) {
        kill({&victim});
        const Snapshot& snapshot = victim.snapshots[platform_.below(victim.snapshots.size())];
        restore(victim, snapshot);
        if (victim.local) victim.local->ledger.exempt_since(snapshot.taken_at);
        victim.rolled_back_to =
            std::min(victim.rolled_back_to.value_or(snapshot.taken_at), snapshot.taken_at);
        // Two such machines can be a shard's majority, which continues from what it still has.
        const auto other = std::ranges::find_if(
            machines_, [&](const Machine& one) { return &one != &victim && one.rolled_back_to; });
        if (other == machines_.end()) return;
        for (Flow* const flow : replicated_)
            flow->ledger.exempt_since(std::min(*victim.rolled_back_to, *other->rolled_back_to));
    }

    void restore_all() {
        const Milliseconds began = platform_.now;
        const bool changes_definitions = cluster_.chance(2);
        std::vector<Machine*> order;
        for (Machine& machine : machines_) {
            const auto place = static_cast<std::ptrdiff_t>(platform_.below(order.size() + 1));
            order.insert(order.begin() + place, &machine);
        }
        for (Machine* const machine : order) {
            machine->snapshots.clear();
            take_snapshot(*machine);
            if (changes_definitions) {
                machine->node.parts().thread->administer(
                    ChangeDefinitions{
                        {PutGlobalParameter{"p", std::to_string(platform_.now.count())}}, {}},
                    [](const AdminReply&) {});
            }
            pass_up_to(700);
        }
        kill(order);
        // The oldest snapshots start first. Of five machines, the two with the newest ones may have
        // to give up their data, and they can be a shard's majority.
        has_lost_data_ = machines_.size() == 5;
        for (Machine& machine : machines_) restore(machine, machine.snapshots.front());
        for (Flow& flow : cluster_.flows) flow.ledger.exempt_since(began);
        for (Machine* const machine : order) {
            machine->node.start();
            pass_up_to(2500);
        }
    }

    void on_step() {
        for (Machine& machine : machines_) {
            if (machine.pause_max > Milliseconds(0) && cluster_.chance(100))
                machine.node.host.paused_until = platform_.now + platform_.up_to(machine.pause_max);
            if (machine.node.is_running()) check_leader(machine.node);
        }
        for (Flow& flow : cluster_.flows)
            if (flow.outbox.limit < limits_[&flow] && cluster_.chance(80)) ++flow.outbox.limit;
        // The newcomer is lost while it joins.
        if (newcomer_ && newcomer_->is_running() && !newcomer_->status().cluster_id.empty())
            newcomer_->kill();
        if (platform_.now < next_check_) return;
        next_check_ = platform_.now + kCheckInterval;
        for (Machine& machine : machines_)
            if (machine.node.is_running()) operate(machine);
        for (Machine& machine : machines_) check_deletions(machine);
    }

    /// Does what the node's health check asks of an operator.
    void operate(Machine& machine) {
        Node& node = machine.node;
        for (const std::string& problem : node.problems()) {
            machine.is_hit = true;
            if (problem.find("some messages are not replicated, and only in") != std::string::npos)
                return restart(node);
            if (problem.find("may have lost messages") == std::string::npos) continue;
            require(!node.host.disk.unreadable.empty(), "a repair reports only real losses");
            for (const std::uint64_t number : node.host.disk.unreadable)
                machine.local->ledger.exempt(number);
            node.application().call_route(
                http::Verb::del, "/ctl/damaged-messages", {}, [](const auto&) {});
        }
        if (node.status().leads_all_members) check_voters(node.status());
    }

    static void require_all(const Flow& flow, const Content& store, std::string_view rule) {
        for (const std::uint64_t number : flow.ledger.outstanding())
            flow.ledger.require_of(number, store.messages.contains(number), rule);
    }

    static bool votes_for(const Node& node, const Flow& flow) {
        const ShardPlace& place = *node.find_queue(flow.queue)->shard;
        return place.has(node.topology().node()) && place.find(node.topology().node())->votes;
    }

    void check_leader(const Node& node) {
        for (const Flow* const flow : replicated_) {
            const QueueEntry* const queue = node.find_queue(flow->queue);
            const bool serves = queue != nullptr && queue->shard != nullptr &&
                                queue->shard->server == node.topology().node() &&
                                queue->shard->leader_lease_until > platform_.now;
            // A leader may confirm a message that only its followers have stored yet.
            const std::pair term{node.starts(), serves ? queue->shard->leader_changes : 0};
            if (std::exchange(terms_[{&node, flow}], term) == term || !serves) continue;
            for (const std::uint64_t number : flow->ledger.outstanding()) {
                const auto& entry = flow->ledger.entries().at(number);
                flow->ledger.require_of(
                    number,
                    *entry.confirmed_at + kCheckInterval > platform_.now ||
                        node.host.disk.own_store()->messages.contains(number),
                    "A: a new leader has all confirmed messages");
            }
        }
    }

    void check_voters(const ClusterStatus& status) const {
        for (const Machine& machine : machines_) {
            const auto votes = std::ranges::count_if(status.nodes, [&](const auto& member) {
                const NodeId id{std::stoull(member.id, nullptr, 16)};
                return member.voter && cluster::is_same_node(id, machine.first_id);
            });
            require(votes <= 1, "B: a machine has one vote");
            require(votes > 0 || machine.is_hit, "B: an intact machine keeps its vote");
        }
    }

    std::ptrdiff_t count_copies(std::uint64_t number) const {
        return std::ranges::count_if(machines_, [number](const Machine& one) {
            return std::ranges::any_of(one.node.host.disk.stores(), [number](const Content* store) {
                return store->messages.contains(number);
            });
        });
    }

    void check_deletions(Machine& machine) {
        // The machine cannot know of a fault that has just destroyed another copy.
        const std::ptrdiff_t needed = count_hit() > 1 ? 1 : 2;
        for (Content* const store :
             std::exchange(machine.stores, machine.node.host.disk.stores())) {
            if (machine.stores.contains(store)) continue;
            for (const Flow* const flow : replicated_) {
                for (const std::uint64_t number : flow->ledger.outstanding())
                    flow->ledger.require_of(
                        number,
                        !store->messages.contains(number) || count_copies(number) >= needed,
                        "B: a majority has the messages of the data that is deleted");
            }
        }
    }

    bool has_majorities() const {
        const auto is_served = [this](const Flow* flow) {
            return std::ranges::any_of(cluster_.nodes, [flow](const Node& node) {
                const QueueEntry* const queue = node.find_queue(flow->queue);
                return queue != nullptr && queue->server == node.topology().node();
            });
        };
        return std::ranges::all_of(replicated_, is_served) &&
               std::ranges::any_of(cluster_.nodes, [](const Node& node) {
                   return node.status().leads_all_members;
               });
    }

    /// Returns true if every machine votes under its current ID and has no other one, no old data
    /// is left, and every queue has all its replicas.
    bool is_repaired(const Node& node) const {
        const std::vector<ClusterStatus::Node> members = node.status().nodes;
        const auto is_founder = [](const ClusterStatus::Node& one) {
            return one.voter && one.running;
        };
        const auto is_whole = [&](const Flow* flow) {
            const ShardPlace& place = *node.find_queue(flow->queue)->shard;
            const auto replicas = std::ranges::count_if(
                cluster_.nodes, [&](const Node& one) { return place.has(one.topology().node()); });
            return replicas == ShardPlace::kCopies && place.server != NodeId{} &&
                   (!place.has(node.topology().node()) || place.voters() == ShardPlace::kCopies);
        };
        return node.is_open() && node.problems().empty() && node.host.disk.stores().size() == 1 &&
               std::ranges::count_if(members, is_founder) == std::ssize(machines_) &&
               members.size() <= machines_.size() + (has_had_newcomer_ ? 1 : 0) &&
               std::ranges::all_of(replicated_, is_whole);
    }

    /// Returns false if the repairs cannot end.
    bool await_repairs() {
        const auto are_repaired = [this] {
            return cluster_.all_nodes([this](const Node& node) { return is_repaired(node); });
        };
        Milliseconds worked_at = platform_.now;
        Milliseconds busy_at = platform_.now;
        const auto is_over = [&] {
            if (has_majorities()) worked_at = platform_.now;
            if (!are_repaired()) busy_at = platform_.now;
            // A rollback or a divergence is found only after some seconds.
            return platform_.now > busy_at + Milliseconds(4000) ||
                   (has_lost_data_ && count_hit() > 1 && platform_.now > worked_at + kReportLimit);
        };
        cluster_.await(is_over, "C: a repair ends");
        if (are_repaired()) return true;
        require(
            !cluster_.all_nodes([](const Node& node) { return node.problems().empty(); }),
            "C: a repair that cannot end says so");
        return false;
    }

    void check_outcome() {
        for (Flow& flow : cluster_.flows) flow.outbox.limit = limits_[&flow] = 0;
        cluster_.pass(Milliseconds(3000));
        const auto parameter_at = [](const Node& node) {
            const auto& all = node.topology().global_parameters();
            return all.contains("p") ? all.at("p") : Bytes();
        };
        for (const Node& node : cluster_.nodes) {
            const Topology& topology = node.topology();
            require(
                parameter_at(node) == parameter_at(cluster_.nodes.front()),
                "A: all members have the same definitions");
            require(
                topology.shards().size() == machines_.size() || has_had_newcomer_,
                "C: a repair adds no shard");
            for (const Flow* const flow : replicated_)
                if (votes_for(node, *flow))
                    require_all(*flow, *node.host.disk.own_store(), "A: a replica is complete");
        }
        for (Flow& flow : cluster_.flows)
            cluster_.add(make_stomp_consumer(cluster_.nodes, flow.queue, flow.ledger));
        cluster_.await_deliveries();
    }

    Cluster& cluster_;
    Platform& platform_;
    std::vector<Machine> machines_;
    std::optional<Node> newcomer_;
    std::vector<Flow*> replicated_;
    /// Each publisher goes on slowly until it has sent this many messages.
    std::map<const Flow*, std::size_t> limits_;
    /// It identifies the leadership that check_leader() has last seen for a node and a queue.
    std::map<std::pair<const Node*, const Flow*>, std::pair<unsigned, std::uint64_t>> terms_;
    Milliseconds next_check_{0};
    bool has_had_newcomer_ = false;
    bool has_lost_data_ = false;
};

TEST(RepairSimulation, NoRepairMakesThingsWorseAndEveryRepairEnds) {
    play_seeds(storage::seeds(10), [](Cluster& cluster) { RepairRun(cluster).play(); });
}

TEST(RepairSimulation, ANodeThatFailsAgainJustAfterItsRepairCostsNoMajority) {
    play_seeds({201}, [](Cluster& cluster) { RepairRun(cluster).play(); });
}

}  // namespace
}  // namespace lvt::broker::sim
