// Real MQTT sessions in the simulated cluster, through crashes, stops, hangs, partitions, delays
// and alarms. The ledger is what the devices have sent and were told.
#include "broker/core/definitions/service_list.h"
#include "cluster/node/leases.h"
#include "tests/broker/core/support/sim_cluster.h"
#include "tests/broker/mqtt/sim_devices.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <list>

namespace lvt::broker::mqtt {
namespace {

constexpr std::size_t kNodes = 3;
constexpr Milliseconds kStep{10};

SimClusterOptions cluster_options(std::uint64_t seed) {
    SimClusterOptions out;
    out.nodes = kNodes;
    out.seed = seed;
    out.shards = out.exact_timers = true;
    out.drift = seed % 2 == 0;
    out.core.replicate = Replicate::durable;
    return out;
}

class World {
public:
    explicit World(std::uint64_t seed) : random_(seed), cluster_(cluster_options(seed)) {
        for (std::size_t node = 0; node < kNodes; ++node) start_mqtt(node);
    }

    void play() {
        devices_.push_back(&receiver_);
        ASSERT_TRUE(run_until([this] { return receiver_.is_subscribed; }));
        for (const char* const topic : {"numbers/qos2", "numbers/same"})
            devices_.push_back(&senders_.emplace_back(topic, 2, false));
        devices_.push_back(&senders_.emplace_back("numbers/qos1", 1, false));
        devices_.push_back(&senders_.emplace_back("state", 1, true));
        for (int plug = 0; plug < 6; ++plug)
            devices_.push_back(&plugs_.emplace_back(fmt::format("plug{}", plug), plug % 2 == 0));
        for (int round = 0; round < 4; ++round) {
            for (SimSender& sender : senders_) sender.limit += 40;
            run(kStep * (2 + pick(12)));
            disturb(pick(kNodes));
            ASSERT_TRUE(run_until([this] { return is_calm(); })) << story_;
        }
        // The last wills follow their keep-alive.
        run(Milliseconds(15'000));
        check_numbers();
        check_retained();
    }

private:
    std::size_t pick(std::size_t below) { return static_cast<std::size_t>(random_() % below); }

    void start_mqtt(std::size_t node) { mqtt_[node].emplace(cluster_.node(node), random_()); }

    /// Each step lets time pass, and ends in the middle of the cluster's work.
    void run(Milliseconds time) {
        const auto dial = [this](std::shared_ptr<SimSocket> socket) {
            std::size_t node = pick(kNodes);
            if (!mqtt_[node] || node == away_) node = (node + 1) % kNodes;
            mqtt_[node]->connect(std::move(socket));
        };
        for (Milliseconds passed{0}; passed < time; passed += kStep) {
            cluster_.advance(kStep);
            now_ += kStep;
            for (SimDevice* const device : devices_) device->step(now_, dial);
            for (std::size_t node = 0; node < kNodes; ++node)
                if (mqtt_[node] && !cluster_.is_frozen(node)) mqtt_[node]->poll();
            cluster_.run(pick(150));
        }
    }

    bool run_until(const std::function<bool()>& is_done) {
        for (int step = 0; step < 6000 && !is_done(); ++step) run(kStep);
        return is_done();
    }

    bool is_calm() const {
        const auto is_done = [](const SimSender& one) { return one.completed == one.limit; };
        const auto is_settled = [](const SimPlug& one) {
            return one.is_off() || one.is_announced();
        };
        return std::ranges::all_of(senders_, is_done) && std::ranges::all_of(plugs_, is_settled);
    }

    void disturb(std::size_t node) {
        SimPlug& plug =
            *std::next(plugs_.begin(), static_cast<std::ptrdiff_t>(pick(plugs_.size())));
        if (plug.is_announced() && pick(2) == 0) plug.switch_off();
        const auto record = [&](const char* event) {
            story_ += fmt::format("{} of node {}; ", event, node);
        };
        switch (pick(8)) {
            case 0:
                record("dropped sockets instead");
                return drop_sockets();
            case 1:
                record("stop");
                cluster_.node(node).inner_work.emplace_back([&broker = cluster_.node(node)] {
                    broker.core().begin_stop(broker.clock().now());
                });
                away_ = node;
                EXPECT_TRUE(run_until([&] { return cluster_.node(node).core().stopped(); }));
                return crash(node);
            case 2:
                record("crash");
                return crash(node);
            case 3:
                record("short hang");
                return hang(node, Milliseconds(6'000 + pick(4) * 1'000));
            case 4:
                record("long hang");
                return hang(node, Milliseconds(10'000), true);
            case 5:
                record("one-way delay");
                cluster_.stall(node, (node + 1) % kNodes);
                run(kStep * pick(200));
                drop_sockets();
                run(kStep * pick(200));
                return cluster_.unstall_all();
            case 6:
                record("alarm");
                set_alarm(node, {.memory = true});
                run(kStep * pick(400));
                return set_alarm(node, {});
            default:
                record("partition");
                isolate(node);
                run(Milliseconds(12'000));
                return reconnect(node);
        }
    }

    /// The devices leave at any byte.
    void drop_sockets() {
        for (SimDevice* const device : devices_) device->drop(pick(20));
    }

    void set_alarm(std::size_t node, AlarmState alarm) {
        SimBroker& broker = cluster_.node(node);
        broker.core().on_alarm(alarm, broker.clock().now());
        broker.end_turn();
    }

    void crash(std::size_t node) {
        const ClusterNode process{cluster::NodeId(node + 1), cluster_.node(node).starts()};
        mqtt_[node].reset();
        cluster_.crash(node, pick(3));
        if (pick(2) == 0) {
            report_lost(node, process);
            run(Milliseconds(4'000));
        }
        reconnect(node);
        cluster_.enter_service(node);
        start_mqtt(node);
    }

    void hang(std::size_t node, Milliseconds time, bool is_given_up = false) {
        cluster_.freeze(node);
        away_ = node;
        const Milliseconds awaited(cluster::kAwaitedMs);
        run(awaited);
        if (cluster_.node((node + 1) % kNodes).core().awaits(cluster::NodeId(node + 1)))
            report_lost(node, {cluster::NodeId(node + 1), cluster_.node(node).starts()});
        run(time - awaited);
        if (is_given_up) {
            isolate(node);
            run(Milliseconds(pick(8) * 1'000));
        }
        cluster_.wake(node);
        if (is_given_up) run(kStep * pick(20));
        reconnect(node);
    }

    void isolate(std::size_t node) {
        away_ = node;
        cluster_.hold_metadata(node, true);
        for (std::size_t other = 0; other < kNodes; ++other)
            if (other != node) cluster_.cut(node, other);
        report_lost(node, {cluster::NodeId(node + 1), cluster_.node(node).starts()});
    }

    void reconnect(std::size_t node) {
        away_ = kNodes;
        cluster_.hold_metadata(node, false);
        for (std::size_t other = 0; other < kNodes; ++other)
            if (other != node && !cluster_.joined(node, other)) cluster_.join(node, other);
    }

    /// This is what the leader of the cluster does.
    void report_lost(std::size_t node, ClusterNode process) {
        SimBroker& survivor = cluster_.node((node + 1) % kNodes);
        survivor.core().expel(process, survivor.clock().now());
        survivor.end_turn();
    }

    void check_numbers() {
        std::vector<Bytes> expected;
        expected.reserve(static_cast<std::size_t>(senders_.front().limit));
        for (int number = 0; number < senders_.front().limit; ++number)
            expected.push_back(std::to_string(number));
        EXPECT_EQ(receiver_.payloads["numbers/qos2"], expected) << story_;
        EXPECT_EQ(receiver_.payloads["numbers/same"].size(), expected.size()) << story_;
        const std::vector<Bytes>& once_or_more = receiver_.payloads["numbers/qos1"];
        EXPECT_EQ(
            std::set(once_or_more.begin(), once_or_more.end()),
            std::set(expected.begin(), expected.end()))
            << story_;
    }

    void check_retained() {
        std::map<Bytes, std::vector<Bytes>> expected;
        for (int number = 0; number < senders_.back().limit; ++number)
            expected[fmt::format("state/{}", number)] = {std::to_string(number)};
        for (const SimPlug& plug : plugs_)
            expected["status/" + plug.id()] = {plug.is_off() ? "offline" : "online"};
        devices_.push_back(&reader_);
        run(Milliseconds(1'000));
        for (const auto& [topic, payloads] : expected)
            EXPECT_EQ(reader_.payloads[topic], payloads) << topic << ": " << story_;
    }

    std::mt19937_64 random_;
    SimCluster cluster_;
    std::array<std::optional<SimMqttNode>, kNodes> mqtt_;
    Milliseconds now_{0};
    /// New connections avoid this node.
    std::size_t away_ = kNodes;
    Bytes story_;
    SimReceiver receiver_{"receiver", false, "numbers/+"};
    SimReceiver reader_{"reader", true, "#"};
    std::list<SimSender> senders_;
    std::list<SimPlug> plugs_;
    std::vector<SimDevice*> devices_;
};

TEST(MqttSimulation, AccountsForMessagesWillsAndRetainedValues) {
    for (const std::uint64_t seed : storage::seeds(40)) {
        SCOPED_TRACE(fmt::format("LEVERET_SEED={}", seed));
        World(seed).play();
    }
}

}  // namespace
}  // namespace lvt::broker::mqtt
