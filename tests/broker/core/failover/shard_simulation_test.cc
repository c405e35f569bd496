// Simulates a cluster with replicated queues and clients at all nodes, while nodes crash, are
// partitioned and are replaced. A seed determines each run. It checks these invariants:
//
//   1  what a confirm or close-ok covers is acked or still queued      ShardLedger
//   2  redeliveries are flagged, and never follow an answered ack      ShardLedger
//   3  a channel's publishes arrive once and in order                  ShardLedger
//   4  one node delivers a queue, to one active consumer               expect_one_leader
//   5  all is answered, and channels work after an outage              expect_channels_work
//   6  records at one index are equal; no count exceeds the deliveries expect_same_at_same_index
//   7  log and journal stay short despite a never acked message        expect_short_logs
//   8  recovery arrives at the same records                            expect_same_at_same_index
//   9  after the faults, a majority elects a leader for every queue    expect_majority_elects
//  10  memory stays bounded while one link is cut                      expect_short_logs
//  11  a stream loses nothing, keeps its offsets, and has no gaps      StreamWork
#include "broker/core/topology/topology.h"
#include "tests/broker/core/failover/shard_simulation_options.h"
#include "tests/broker/core/support/shard_clients.h"
#include "tests/broker/core/support/shard_states.h"
#include "tests/broker/core/support/sim_cluster.h"
#include "tests/broker/core/support/stream_work.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <cstdlib>

namespace lvt::broker {
namespace {

constexpr std::size_t kQueueCount = 3;
/// This exchange routes to all queues.
constexpr const char* kAll = "all";

Bytes queue_name(std::size_t index) { return "q" + std::to_string(index); }

class ShardSimulation {
public:
    explicit ShardSimulation(std::uint64_t seed)
        : random_(seed),
          options_(options_of(seed)),
          count_(options_.nodes),
          nodes_(options_),
          clients_(count_) {
        for (std::size_t i = 0; i < kQueueCount; ++i) {
            amqp::QueueDeclare declare;
            declare.queue = queue_name(i);
            declare.durable = true;
            if (i == 0) declare.arguments.add_bool("x-single-active-consumer", true);
            // A quorum queue stores its delivery counts.
            if (i == 1) declare.arguments.add_string("x-queue-type", "quorum");
            nodes_.client(i).call<amqp::QueueDeclareOk>(1, declare);
        }
        for (std::size_t node = 0; node < count_; ++node)
            nodes_.node(node).on_turn = [this](const TurnOutput& output) {
                ledger_.count_deliveries(output);
            };
        SimClient& first = nodes_.client(0);
        amqp::ExchangeDeclare all;
        all.exchange = kAll;
        all.type = "fanout";
        all.durable = true;
        first.call<amqp::ExchangeDeclareOk>(1, all);
        for (std::size_t i = 0; i < kQueueCount; ++i) {
            amqp::QueueBind bind;
            bind.exchange = kAll;
            bind.queue = queue_name(i);
            first.call<amqp::QueueBindOk>(1, bind);
        }
        nodes_.run();
        stream_.emplace(seed, [this](std::size_t at) -> SimClient& { return nodes_.client(at); });
    }

    void run(int steps) {
        while (steps-- > 0) act();
    }
    void finish() {
        if (count_ == kFounders && !taken_away_) expect_majority_elects(pick(count_));
        heal();
        await_rest();
        if (taken_away_) bring_back();
        expect_channels_work();
        stream_->finish([this] { nodes_.advance(Milliseconds{100}); });
        for (std::size_t node = 0; node < count_; ++node) end_client(node);
        await_rest();
        expect_same_records();
        crash_all();
        expect_same_records();
        heal();
        await_rest();
        for (std::size_t i = 0; i < kQueueCount; ++i) expect_all_there(queue_name(i));
        if (options_.seed % 4 == 0) expect_short_logs();
    }

private:
    std::size_t pick(std::size_t below) { return static_cast<std::size_t>(random_() % below); }
    const Topology& topology(std::size_t node) { return nodes_.node(node).core().topology(); }
    const QueueEntry& entry(std::size_t node, std::size_t queue) {
        return *topology(node).find_vhost("/")->find_queue(queue_name(queue));
    }

    void act() {
        const std::size_t node = pick(count_);
        if (nodes_.is_frozen(node)) return pick(3) == 0 ? nodes_.wake(node) : pass_time();
        if (count_ > kFounders && !replaced_ && pick(40) == 0) return replace(pick(kFounders));
        if (count_ == kFounders && pick(40) == 0) return change_member(node);
        if (pick(10) < 4)
            disturb(node, (node + 1 + pick(count_ - 1)) % count_);
        else if (nodes_.node(node).core().is_serving(nodes_.node(node).clock().now()))
            use(node);
        else
            pass_time();
        expect_one_leader();
        expect_same_at_same_index();
    }

    void disturb(std::size_t node, std::size_t other) {
        switch (pick(17)) {
            case 0:
                return nodes_.freeze(node);
            case 1:
                return pick(4) == 0 ? crash_all() : crash(node);
            case 11:
                return stop(node);
            case 2:
                // Sometimes the nodes wrongly suspect each other of having ended.
                if (nodes_.joined(node, other)) nodes_.cut(node, other, pick(2) == 0);
                return;
            case 12:
                return cut_from_metadata(node, other);
            case 3:
                return nodes_.mute(node, other);
            case 4:
                return nodes_.node(node).set_auto_sync(false);
            case 5:
            case 6:
                return nodes_.node(node).begin(
                    HandOverShard{entry(node, pick(kQueueCount)).home, cluster::NodeId(other + 1)});
            case 7:
            case 8:
                return heal();
            case 9:
            case 10:
                return join(node, other);
            default:
                return pass_time();
        }
    }

    /// Cuts the link from `node` to `leader`, which leads the metadata group and changes something.
    void cut_from_metadata(std::size_t node, std::size_t leader) {
        if (nodes_.is_frozen(leader)) return;
        if (nodes_.joined(node, leader)) nodes_.cut(node, leader);
        nodes_.hold_metadata(node, true);
        nodes_.node(leader).begin(ChangeDefinitions{{PutVhost{"any"}}, {}});
    }

    void use(std::size_t node) {
        stream_->act(node);
        poll(node);
        if (!clients_[node]) {
            const auto mode = static_cast<ShardClient::Mode>(pick(3));
            clients_[node].emplace(nodes_.client(node), ledger_, random_, mode);
        }
        ShardClient& client = *clients_[node];
        if (client.is_closing()) return;
        const std::size_t what = pick(14);
        if (what == 0)
            client.close();
        else if (what < 3)
            client.toggle_consumer(queue_name(pick(kQueueCount)));
        else if (what < 6)
            client.get(queue_name(pick(kQueueCount)));
        else
            publish(client, pick(kQueueCount + 1));
        if (what > 0 && pick(2) == 0) client.commit();
        nodes_.run(pick(120));
        poll(node);
    }

    /// The index kQueueCount publishes to all queues.
    void publish(ShardClient& client, std::size_t queue) {
        for (std::size_t count = 1 + pick(5); count > 0; --count) {
            if (queue == kQueueCount)
                client.publish(kAll, "", {queue_name(0), queue_name(1), queue_name(2)});
            else
                client.publish("", queue_name(queue), {queue_name(queue)});
        }
    }

    void poll(std::size_t node) {
        if (clients_[node] && !clients_[node]->poll()) end_client(node);
    }
    void end_client(std::size_t node) {
        if (clients_[node]) clients_[node]->drop();
        clients_[node].reset();
    }

    /// Advances the time, occasionally beyond the timeouts of clients.
    void pass_time() {
        for (std::size_t left = pick(150) == 0 ? 550 : pick(35); left > 0; --left) {
            nodes_.advance(Milliseconds{20});
            expect_one_leader();
        }
    }

    void await_rest() {
        for (int looks = 0; looks < 100; ++looks) {
            nodes_.advance(Milliseconds{250});
            if (is_at_rest(nodes_, count_)) return;
            // The metadata leader repairs a shard whose replicas were all removed.
            if (taken_away_) nodes_.place_shards({0, 1, 2});
        }
        ADD_FAILURE() << "the shards do not come to rest\n" << nodes_.describe_shards();
    }

    void end_faults_at(std::size_t node) {
        nodes_.wake(node);
        nodes_.hold_metadata(node, false);
        nodes_.node(node).set_auto_sync(true);
    }
    void heal() {
        nodes_.unmute_all();
        for (std::size_t node = 0; node < count_; ++node) {
            end_faults_at(node);
            for (std::size_t other = 0; other < node; ++other) join(other, node);
        }
    }

    void replace(std::size_t gone) {
        std::vector<std::size_t> rest;
        for (std::size_t node = 0; node < count_; ++node)
            if (node != gone) rest.push_back(node);
        if (nodes_.is_frozen(rest.front())) return;
        replaced_ = true;
        nodes_.place_shards(rest);
    }

    /// An operator at node `by` removes one of a shard's three members, or adds it again.
    void change_member(std::size_t by) {
        const auto& shards = nodes_.node(by).core().topology().shards();
        const auto shard =
            std::next(shards.begin(), static_cast<std::ptrdiff_t>(pick(shards.size())));
        const ShardPlace::Member& member = shard->second.members[pick(kFounders)];
        const bool leaves = member.part == ShardPart::keeps;
        if (leaves && shard->second.staying_replicas() < kFounders) return;
        taken_away_ = true;
        change(by, {shard->first, member.id, leaves ? ShardPart::leaves : ShardPart::keeps});
    }
    void change(std::size_t by, const ChangeShard& command) {
        ChangeDefinitions change;
        change.commands.emplace_back(command);
        nodes_.node(by).begin(std::move(change));
        nodes_.run(pick(50));
    }
    void bring_back() {
        for (const auto& [id, place] : nodes_.node(0).core().topology().shards())
            for (std::size_t i = 0; i < place.members.size(); ++i)
                change(0, {id, place.members[i].id, ShardPart::keeps});
        await_rest();
    }

    void crash(std::size_t node) {
        poll(node);
        stream_->lose(node);
        clients_[node].reset();
        nodes_.wake(node);
        nodes_.crash(node, pick(nodes_.node(node).store().unsynced() + 1));
        nodes_.enter_service(node);
    }
    void stop(std::size_t node) {
        poll(node);
        stream_->lose(node);
        clients_[node].reset();
        nodes_.stop(node);
        nodes_.enter_service(node);
    }
    void crash_all() {
        for (std::size_t node = 0; node < count_; ++node) crash(node);
    }
    void join(std::size_t one, std::size_t other) {
        if (!nodes_.joined(one, other)) nodes_.join(one, other);
    }

    void expect_one_leader() {
        for (std::size_t queue = 0; queue < kQueueCount; ++queue) {
            std::size_t leaders = 0;
            for (std::size_t node = 0; node < count_; ++node) {
                const QueueEntry& one = entry(node, queue);
                if (!one.here ||
                    one.shard->leader_lease_until <= nodes_.node(node).clock().now().monotonic)
                    continue;
                ++leaders;
                const auto active =
                    std::ranges::count_if(one.here->consumers.all(), [](const Consumer* consumer) {
                        return consumer->state != ConsumerState::waiting;
                    });
                EXPECT_TRUE(active <= 1 || !one.settings.single_active_consumer);
            }
            EXPECT_LE(leaders, 1u) << queue_name(queue);
        }
    }

    /// Node `lost` is cut off in whatever state it has, and all other faults end.
    void expect_majority_elects(std::size_t lost) {
        const std::size_t one = (lost + 1) % count_;
        const std::size_t other = (lost + 2) % count_;
        nodes_.unmute_all();
        for (const std::size_t node : {one, other}) {
            end_faults_at(node);
            if (nodes_.joined(node, lost)) nodes_.cut(node, lost);
        }
        for (const ShardStatus& first : nodes_.node(one).core().shard_status()) {
            for (const ShardStatus& second : nodes_.node(other).core().shard_status())
                if (first.shard == second.shard && !have_all_messages(first, second)) return;
        }
        join(one, other);
        const auto has_leader = [&](const auto& shard) {
            const cluster::NodeId leader = shard.second.server;
            return leader != cluster::NodeId{} &&
                   leader == topology(other).shards().at(shard.first).server;
        };
        for (int checks = 0; checks < 40; ++checks) {
            nodes_.advance(Milliseconds{250});
            if (std::ranges::all_of(topology(one).shards(), has_leader)) return;
        }
        ADD_FAILURE() << "no leader without node " << lost + 1 << "\n" << nodes_.describe_shards();
    }

    void expect_channels_work() {
        for (std::size_t node = 0; node < count_; ++node) {
            poll(node);
            if (!clients_[node]) continue;
            ShardClient& client = *clients_[node];
            ASSERT_TRUE(client.has_all_answers()) << "node " << node;
            const std::uint64_t nacks = client.nacks();
            publish(client, kQueueCount);
            client.commit();
            nodes_.advance(Milliseconds{200});
            EXPECT_TRUE(client.poll() && client.has_all_answers()) << "node " << node;
            EXPECT_EQ(client.nacks(), nacks) << "node " << node;
        }
    }

    void expect_short_logs() {
        std::size_t at = pick(count_);
        const bool cuts = options_.seed % 8 == 0;
        if (cuts) {
            // A follower of the queue loses its link to the metadata leader, which is a third node.
            at = entry(0, 2).server.value() - 1;
            cut_from_metadata((at + 1) % count_, (at + 2) % count_);
        }
        SimClient& client = nodes_.client(at);
        const Bytes queue = queue_name(2);
        client.publish(1, "", queue, "never acknowledged");
        ASSERT_TRUE(client.get(1, queue, false).has_value());
        client.consume(1, queue, true);
        const Bytes body(options_.journal_bytes_max / 10, 'x');
        for (int count = 0; count < 40; ++count) {
            client.publish(1, "", queue, body);
            nodes_.advance(Milliseconds{20});
        }
        nodes_.advance(Milliseconds{500});
        EXPECT_EQ(client.take_bodies().size(), 40u);
        for (std::size_t node = 0; node < count_; ++node) {
            // The store checks its budget only at a sync, so an idle node may stay above it.
            EXPECT_LE(nodes_.node(node).store().journal_bytes(), 2 * options_.journal_bytes_max);
            EXPECT_LE(topology(node).resident_bytes(), body.size());
            const std::size_t bytes_max = (cuts ? 2 : 1) * options_.core.shard_log_bytes_max;
            for (const ShardStatus& shard : nodes_.node(node).core().shard_status())
                EXPECT_LE(shard.log_bytes, bytes_max + 2 * body.size()) << "node " << node;
        }
        heal();
        await_rest();
    }

    /// Compares the records of all nodes at all times, also across restarts.
    void expect_same_at_same_index() {
        for (std::size_t node = 0; node < count_; ++node) {
            for (const ShardStatus& shard : nodes_.node(node).core().shard_status())
                longest_[shard.shard] = std::max(longest_[shard.shard], shard.last);
        }
        for (std::size_t node = 0; node < count_; ++node) {
            for (const ShardStatus& shard : nodes_.node(node).core().shard_status()) {
                // A record leaves out messages that later entries settle, and has parts of a copy.
                if (shard.is_behind || shard.recorded != longest_[shard.shard]) continue;
                for (std::size_t queue = 0; queue < kQueueCount; ++queue) {
                    const QueueEntry& one = entry(node, queue);
                    if (one.home != shard.shard || !one.record()) continue;
                    const storage::QueueState state = without_sizes(one.record()->state(one.uid));
                    const auto known = states_.try_emplace({queue, shard.recorded}, state).first;
                    EXPECT_TRUE(known->second == state)
                        << one.name << " at index " << shard.recorded.value() << " of node "
                        << node;
                }
            }
        }
    }

    void expect_same_records() {
        for (std::size_t i = 0; i < kQueueCount; ++i) {
            SCOPED_TRACE(queue_name(i));
            std::optional<storage::QueueState> first;
            for (std::size_t node = 0; node < count_; ++node) {
                const QueueEntry& entry = this->entry(node, i);
                const ShardPlace::Member* const member =
                    entry.shard->find(cluster::NodeId(node + 1));
                if (!member || member->part == ShardPart::left) continue;
                EXPECT_EQ(member->part, ShardPart::keeps) << "node " << node;
                const QueueRecord* const record = entry.record();
                const storage::QueueState state = without_sizes(
                    record ? record->state(entry.uid) : QueueRecord().state(entry.uid));
                if (!first) first = state;
                EXPECT_EQ(state.next_seq, first->next_seq) << "at node " << node;
                EXPECT_EQ(state.live_messages, first->live_messages) << "at node " << node;
                EXPECT_EQ(state.settled, first->settled) << "at node " << node;
                EXPECT_EQ(state.counts, first->counts) << "at node " << node;
                EXPECT_EQ(state.delivering, first->delivering) << "at node " << node;
                EXPECT_TRUE(state == *first) << "at node " << node;
            }
        }
    }

    /// Returns nothing if the queue is empty. It polls, because a group's first entry after a
    /// change of leader waits for a heartbeat.
    std::optional<Received> next(SimClient& client, const Bytes& queue) {
        amqp::BasicGet get;
        get.queue = queue;
        get.no_ack = true;
        client.send(1, get);
        for (int tries = 0; tries < 20; ++tries) {
            for (Received& one : client.take_all()) {
                if (std::holds_alternative<amqp::BasicGetOk>(one.method)) return std::move(one);
                EXPECT_TRUE(std::holds_alternative<amqp::BasicGetEmpty>(one.method));
                return std::nullopt;
            }
            nodes_.advance(Milliseconds{50});
        }
        ADD_FAILURE() << "no answer to basic.get";
        return std::nullopt;
    }

    void expect_all_there(const Bytes& queue) {
        SCOPED_TRACE(queue);
        SimClient& client = nodes_.client(pick(count_));
        std::vector<Received> rest;
        while (auto one = next(client, queue)) rest.push_back(std::move(*one));
        ledger_.expect_rest(queue, rest);
    }

    std::mt19937_64 random_;
    SimClusterOptions options_;
    /// The number of nodes.
    std::size_t count_;
    /// A node was removed, and the new one has taken over its replicas.
    bool replaced_ = false;
    bool taken_away_ = false;
    SimCluster nodes_;
    ShardLedger ledger_{queue_name(0)};
    std::vector<std::optional<ShardClient>> clients_;
    std::optional<StreamWork> stream_;
    /// The first state that was seen, by queue and index in the shard's log.
    std::map<std::pair<std::size_t, cluster::LogIndex>, storage::QueueState> states_;
    /// The highest log index that was seen in each shard.
    std::map<cluster::NodeId, cluster::LogIndex> longest_;
};

void play(std::uint64_t seed) {
    SCOPED_TRACE("LEVERET_SEED=" + std::to_string(seed));
    ShardSimulation simulation(seed);
    ASSERT_NO_THROW(simulation.run(120));
    ASSERT_NO_THROW(simulation.finish());
}

TEST(ShardSimulation, KeepsItsPromises) {
    for (const std::uint64_t seed : storage::seeds(100)) {
        play(seed);
        if (HasFailure()) return;
    }
}

TEST(ShardSimulation, ADeliveryInAPendingCommitIsFlaggedAfterAStop) { play(15531); }

TEST(ShardSimulation, ALeaderThatReturnsAtOnceCancelsNoConsumer) { play(29812); }

TEST(ShardSimulation, ALeaderThatIsLeftAloneAfterAHandoverOpensItsShard) {
    play(17583);
    play(21794);
}

}  // namespace
}  // namespace lvt::broker
