// The same random client operations run on a single node and on a cluster whose leaders fail. The
// clients must get the same answers, except that the cluster may flag more messages as redelivered.
#include "broker/core/topology/topology.h"
#include "protocol/amqp/properties.h"
#include "tests/broker/core/support/sim_cluster.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <array>
#include <functional>
#include <map>
#include <set>

namespace lvt::broker {
namespace {

constexpr std::size_t kClusterNodes = 3;
/// Client i connects to node i + 1, so node 0 can fail without ending a connection.
constexpr std::size_t kClientCount = 2;
constexpr std::array kQueueKinds{"classic", "quorum", "drops", "refuses", "priority"};

Bytes dead_queue_of(const Bytes& queue) { return queue + ".dead"; }

/// A requeue or redelivery that the lost leader has not committed is missing from x-delivery-count.
/// So the leader of such a queue fails only between these operations.
bool counts_deliveries(const Bytes& queue) { return queue.starts_with("quorum"); }

amqp::Table arguments_of(const Bytes& kind) {
    amqp::Table out;
    out.add_string("x-dead-letter-exchange", "");
    out.add_string("x-dead-letter-routing-key", dead_queue_of(kind));
    if (kind == "quorum") out.add_string("x-queue-type", "quorum").add_int("x-delivery-limit", 2);
    if (kind == "drops" || kind == "refuses") out.add_int("x-max-length", 3);
    if (kind == "refuses") out.add_string("x-overflow", "reject-publish");
    if (kind == "priority") out.add_int("x-max-priority", 2);
    return out;
}

/// What a client has received. Deliveries of different queues may interleave in any order.
struct Transcript {
    /// The messages by queue, and all other methods under the empty name.
    std::map<Bytes, std::vector<Bytes>> lines;
    std::set<Bytes> flagged;
};

/// One connection with one channel, at the single node or at the cluster.
class Observer {
public:
    void connect(SimBroker& broker, std::uint16_t prefetch, bool transactional) {
        *this = {};
        client_ = &broker.connect();
        client_->open_channel(1);
        client_->call<amqp::BasicQosOk>(1, amqp::BasicQos{0, prefetch, false});
        if (transactional)
            client_->call<amqp::TxSelectOk>(1, amqp::TxSelect{});
        else
            client_->call<amqp::ConfirmSelectOk>(1, amqp::ConfirmSelect{});
    }
    SimClient& client() { return *client_; }
    /// The delivery tags of unsettled messages, by queue and body.
    std::map<Bytes, std::uint64_t>& held() { return held_; }
    /// Returns true if the message came by basic.get, or its consumer has been cancelled.
    bool is_detached(const Bytes& key) const { return !attached_.contains(key); }
    void cancel(const Bytes& queue) {
        std::erase_if(attached_, [&](const Bytes& key) { return key.starts_with(queue + " "); });
        client_->send(1, amqp::BasicCancel{queue, false});
    }
    void get(const Bytes& queue) {
        amqp::BasicGet get;
        get.queue = asked_ = queue;
        client_->send(1, get);
    }

    Transcript take() {
        Transcript out;
        for (const Received& one : client_->take_all()) {
            if (const auto* const deliver = std::get_if<amqp::BasicDeliver>(&one.method))
                add(out, deliver->consumer_tag, one, deliver->delivery_tag, deliver->redelivered);
            else if (const auto* const got = std::get_if<amqp::BasicGetOk>(&one.method))
                add(out, asked_, one, got->delivery_tag, got->redelivered);
            if (const Bytes line = describe(one.method); !line.empty())
                out.lines[""].push_back(line);
        }
        return out;
    }

private:
    static Bytes describe(const amqp::Method& method) {
        const ByteView name = amqp::method_name(method);
        if (std::holds_alternative<amqp::BasicDeliver>(method)) return {};
        if (const auto* const ok = std::get_if<amqp::QueueDeclareOk>(&method))
            return fmt::format("{} ready, {} consumers", ok->message_count, ok->consumer_count);
        if (const auto* const ok = std::get_if<amqp::QueuePurgeOk>(&method))
            return fmt::format("{} purged", ok->message_count);
        if (const auto* const ok = std::get_if<amqp::BasicGetOk>(&method))
            return fmt::format("{} left", ok->message_count);
        if (const auto* const close = std::get_if<amqp::ChannelClose>(&method))
            return close->reply_text;
        return Bytes(name);
    }
    void add(
        Transcript& out, const Bytes& queue, const Received& message, std::uint64_t tag,
        bool redelivered) {
        const amqp::TableView headers(
            amqp::Properties(message.properties).headers().value_or(ByteView()));
        const auto count = headers.find("x-delivery-count");
        const auto reason = headers.find("x-first-death-reason");
        out.lines[queue].push_back(
            fmt::format(
                "{} count={} death={}",
                message.body,
                count ? count->integer().value_or(0) : 0,
                reason ? reason->string().value_or("") : ""));
        const Bytes key = queue + " " + message.body;
        held_[key] = tag;
        if (std::holds_alternative<amqp::BasicDeliver>(message.method))
            attached_.insert(key);
        else
            attached_.erase(key);
        if (redelivered) out.flagged.insert(key);
    }

    SimClient* client_ = nullptr;
    Bytes asked_;
    std::map<Bytes, std::uint64_t> held_;
    std::set<Bytes> attached_;
};

class Differential {
public:
    explicit Differential(std::uint64_t seed)
        : random_(seed), single_(single_options(seed)), nodes_(cluster_options(seed)) {
        SimClient& alone = single_.connect();
        alone.open_channel(1);
        for (std::size_t i = 0; i < kQueueKinds.size(); ++i) {
            declare(alone, kQueueKinds[i]);
            declare(nodes_.client(i % kClusterNodes), kQueueKinds[i]);
        }
        // A run uses two of the queues, so that it reaches their limits.
        for (Bytes& queue : queues_) queue = kQueueKinds[pick(kQueueKinds.size())];
        for (std::size_t client = 0; client < kClientCount; ++client) connect(client);
    }

    void run(int steps) {
        while (steps-- > 0 && !testing::Test::HasFailure()) {
            if (pick(8) == 0)
                fail_at_rest();
            else
                operate(pick(kClientCount));
        }
        for (std::size_t client = 0; client < kClientCount; ++client) reconnect(client, [] {});
        for (const Bytes& queue : queues_) {
            drain(queue);
            compare_dead_letters(dead_queue_of(queue));
        }
    }

private:
    struct Pair {
        Observer single;
        Observer cluster;
        bool transactional = false;
    };
    using Operation = std::function<void(Observer&)>;

    static SimOptions single_options(std::uint64_t seed) {
        SimOptions out;
        out.seed = seed;
        out.core.poison_returns_max = 0;
        return out;
    }
    static SimClusterOptions cluster_options(std::uint64_t seed) {
        SimClusterOptions out;
        out.nodes = kClusterNodes;
        out.seed = seed;
        out.shards = out.exact_timers = true;
        out.core = single_options(seed).core;
        out.core.replicate = Replicate::durable;
        if (seed % 3 == 0) out.core.shard_log_bytes_max = 2000;
        return out;
    }
    /// The dead-letter queue shares the log of its source, so a failover doubles no dead letter.
    static void declare(SimClient& client, const Bytes& queue) {
        client.declare_queue(1, dead_queue_of(queue));
        amqp::QueueDeclare declare;
        declare.queue = queue;
        declare.durable = true;
        declare.arguments = arguments_of(queue);
        client.call<amqp::QueueDeclareOk>(1, declare);
    }
    std::size_t pick(std::size_t below) { return static_cast<std::size_t>(random_() % below); }
    void note(const Bytes& line) { history_ += line + "\n"; }

    void connect(std::size_t client) {
        Pair& pair = clients_[client];
        const auto prefetch = static_cast<std::uint16_t>(1 + pick(3));
        pair.transactional = pick(4) == 0;
        note(fmt::format("{} connects, prefetch {}, tx {}", client, prefetch, pair.transactional));
        pair.single.connect(single_, prefetch, pair.transactional);
        pair.cluster.connect(nodes_.node(client + 1), prefetch, pair.transactional);
    }
    void reconnect(std::size_t client, const std::function<void()>& meanwhile) {
        // A leader charges the oldest message that it has delivered itself, or that a consumer has
        // claimed. So a close in a cluster may charge another detached message, or none.
        for (const auto& [key, tag] : auto(clients_[client].single.held())) {
            if (!counts_deliveries(key) || !clients_[client].single.is_detached(key)) continue;
            both(client, "acks " + key, false, [&](Observer& one) {
                one.client().ack(1, one.held().extract(key).mapped());
                commit(client, one);
            });
        }
        both(client, "closes", false, [](Observer& one) {
            one.client().send(0, amqp::ConnectionClose{});
        });
        std::erase_if(consumers_, [&](const auto& one) { return one.second == client; });
        meanwhile();
        connect(client);
    }

    void operate(std::size_t client) {
        const Bytes queue = queues_[pick(queues_.size())];
        const std::size_t what = pick(20);
        if (what < 8) return publish(client, queue);
        if (what < 13) return settle(client);
        if (what < 15) return toggle_consumer(client, queue);
        if (what < 18) {
            return both(
                client, "gets from " + queue, !counts_deliveries(queue), [&](Observer& one) {
                    one.get(queue);
                });
        }
        if (what < 19) return count(client, queue);
        if (pick(2) == 0) return reconnect(client, [] {});
        // A purge that runs twice counts nothing the second time, so no leader fails during it.
        both(client, "purges " + queue, false, [&](Observer& one) {
            amqp::QueuePurge purge;
            purge.queue = queue;
            one.client().send(1, purge);
        });
    }
    void count(std::size_t client, const Bytes& queue) {
        both(client, "counts " + queue, true, [&](Observer& one) {
            amqp::QueueDeclare declare;
            declare.queue = queue;
            declare.passive = true;
            one.client().send(1, declare);
        });
    }
    void publish(std::size_t client, const Bytes& queue) {
        const Bytes body = std::to_string(++published_);
        Bytes properties;
        ByteWriter writer(properties);
        writer.u16(amqp::property::kDeliveryMode | amqp::property::kPriority);
        writer.u8(static_cast<std::uint8_t>(1 + pick(2)));
        writer.u8(static_cast<std::uint8_t>(pick(3)));
        // A transaction that a queue refuses closes its channel.
        if (clients_[client].transactional && queue == "refuses") return;
        // The next leader cannot tell whether a repeated publish was refused, and nacks it.
        both(client, "publishes " + body + " to " + queue, queue != "refuses", [&](Observer& one) {
            one.client().publish_with(1, "", queue, properties, body);
            commit(client, one);
        });
    }
    void settle(std::size_t client) {
        const auto& held = clients_[client].single.held();
        if (held.empty()) return;
        const Bytes key =
            std::next(held.begin(), static_cast<std::ptrdiff_t>(pick(held.size())))->first;
        const std::size_t how = pick(3);
        const Bytes verb = std::array{"acks ", "rejects ", "requeues "}[how];
        both(client, verb + key, !counts_deliveries(key), [&](Observer& one) {
            const std::uint64_t tag = one.held().extract(key).mapped();
            if (how == 0)
                one.client().ack(1, tag);
            else
                one.client().nack(1, tag, false, how == 2);
            commit(client, one);
        });
    }
    void commit(std::size_t client, Observer& one) {
        if (clients_[client].transactional) one.client().send(1, amqp::TxCommit{});
    }
    /// A queue has one consumer at most, because a failover restarts the round robin.
    void toggle_consumer(std::size_t client, const Bytes& queue) {
        if (const auto consumer = consumers_.extract(queue)) {
            return both(consumer.mapped(), "cancels " + queue, true, [&](Observer& one) {
                one.cancel(queue);
            });
        }
        consumers_[queue] = client;
        both(client, "consumes " + queue, !counts_deliveries(queue), [&](Observer& one) {
            amqp::BasicConsume consume;
            consume.queue = consume.consumer_tag = queue;
            one.client().send(1, consume);
        });
    }
    void drain(const Bytes& queue) {
        for (bool more = true; more && !testing::Test::HasFailure();) {
            const std::size_t before = clients_[0].single.held().size();
            both(0, "drains " + queue, false, [&](Observer& one) { one.get(queue); });
            more = clients_[0].single.held().size() > before;
        }
    }
    /// Messages that die at the same close may do so in any order.
    void compare_dead_letters(const Bytes& queue) {
        const auto all_of = [&](Observer& one) {
            one.client().consume(1, queue, true, "dead" + std::to_string(++published_));
            nodes_.advance(Milliseconds{250});
            std::multiset<Bytes> out;
            for (const auto& [tag, lines] : one.take().lines)
                out.insert(lines.begin(), lines.end());
            return out;
        };
        if (testing::Test::HasFailure()) return;
        const std::multiset<Bytes> expected = all_of(clients_[0].single);
        EXPECT_EQ(all_of(clients_[0].cluster), expected) << history_;
    }

    /// Runs the operation on both sides. If `may_fail`, a leader may fail while it is under way.
    void both(std::size_t client, const Bytes& what, bool may_fail, const Operation& operation) {
        if (testing::Test::HasFailure()) return;
        note(fmt::format("{} {}", client, what));
        const bool fails = may_fail && pick(6) == 0;
        if (fails) hand_over_all(0);
        operation(clients_[client].single);
        operation(clients_[client].cluster);
        if (fails) {
            nodes_.run(pick(40));
            fail_node_0();
        }
        // A replicated queue logs what no client waits for within 200 ms.
        nodes_.advance(Milliseconds{250});
        compare();
    }
    void compare() {
        single_.advance(Milliseconds{10});
        for (Pair& pair : clients_) {
            const Transcript expected = pair.single.take();
            const Transcript actual = pair.cluster.take();
            ASSERT_EQ(actual.lines, expected.lines) << history_;
            ASSERT_TRUE(std::ranges::includes(actual.flagged, expected.flagged)) << history_;
        }
    }

    void fail_at_rest() {
        const std::size_t node = pick(kClusterNodes);
        hand_over_all(node);
        if (node == 0)
            fail_node_0();
        else if (pick(2) == 0)
            depose(node);
        else
            reconnect(node - 1, [&] { restart(node); });
        compare();
    }
    void fail_node_0() {
        switch (pick(5)) {
            case 0:
                return depose(0);
            case 1:
                return hand_over_all(1 + pick(kClientCount));
            case 2:
                note("node 0 hangs");
                nodes_.freeze(0);
                nodes_.advance(Milliseconds{2000});
                nodes_.wake(0);
                return await_leaders();
            default:
                return restart(0);
        }
    }
    void depose(std::size_t node) {
        note(fmt::format("node {} is deposed", node));
        for (std::size_t other = 0; other < kClusterNodes; ++other) nodes_.mute(node, other);
        nodes_.advance(Milliseconds{2000});
        nodes_.unmute_all();
        await_leaders();
    }
    void restart(std::size_t node) {
        const bool orderly = pick(2) == 0;
        note(fmt::format("node {} {}", node, orderly ? "stops" : "crashes"));
        if (orderly)
            nodes_.stop(node);
        else
            nodes_.crash(node);
        nodes_.advance(Milliseconds{700});
        for (std::size_t other = 0; other < kClusterNodes; ++other)
            if (other != node) nodes_.join(node, other);
        await_leaders();
    }
    void hand_over_all(std::size_t to) {
        note(fmt::format("node {} takes over", to));
        for (const auto& [shard, place] : nodes_.node(to).core().topology().shards()) {
            const cluster::NodeId leader = place.server;
            if (leader != cluster::NodeId{})
                nodes_.node(leader.value() - 1)
                    .begin(HandOverShard{shard, cluster::NodeId(to + 1)});
        }
        await_leaders();
    }
    /// Waits until each shard has a leader that delivers messages.
    void await_leaders() {
        const auto is_served = [&](const auto& shard) {
            if (shard.second.server == cluster::NodeId{}) return false;
            SimBroker& leader = nodes_.node(shard.second.server.value() - 1);
            const ShardPlace& place = leader.core().topology().shards().at(shard.first);
            return place.server == shard.second.server &&
                   place.leader_lease_until > leader.clock().now().monotonic;
        };
        for (int tries = 0; tries < 100; ++tries) {
            nodes_.advance(Milliseconds{100});
            if (std::ranges::all_of(nodes_.node(1).core().topology().shards(), is_served))
                return nodes_.advance(Milliseconds{250});
        }
        ADD_FAILURE() << history_ << nodes_.describe_shards();
    }

    std::mt19937_64 random_;
    SimBroker single_;
    SimCluster nodes_;
    std::array<Pair, kClientCount> clients_;
    std::array<Bytes, 2> queues_;
    /// The client that consumes each queue.
    std::map<Bytes, std::size_t> consumers_;
    std::uint64_t published_ = 0;
    Bytes history_;
};

TEST(Differential, AClusterWithFailoversAnswersLikeASingleNode) {
    for (const std::uint64_t seed : storage::seeds(30)) {
        SCOPED_TRACE("LEVERET_SEED=" + std::to_string(seed));
        Differential(seed).run(50);
        if (HasFailure()) return;
    }
}

}  // namespace
}  // namespace lvt::broker
