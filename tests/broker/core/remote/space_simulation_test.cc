// Seeded runs in which one kind of writer tries to overfill the volumes of one or three nodes. The
// volumes never get space back, so a body that is written without a reservation overfills one.
#include "protocol/amqp/properties.h"
#include "tests/broker/core/support/sim_cluster.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace lvt::broker {
namespace {

enum class Writer { publish, fanout, transaction, result, move, reject, requeue, expiry, delay };

class SpaceRun {
public:
    SpaceRun(std::size_t nodes, Writer writer, std::uint64_t seed)
        : cluster_(options_of(nodes, seed)), volumes_(nodes), writer_(writer), random_(seed) {
        for (std::size_t node = 0; node < nodes; ++node) {
            clients_.push_back(&cluster_.client(node));
            cluster_.node(node).on_commit = [this, node](storage::Lsn, ByteView record) {
                for (auto at = record.find(kMark); at != ByteView::npos;
                     at = record.find(kMark, at + kBodyBytes))
                    volumes_[node].used += kBodyBytes;
            };
        }
        prepare();
    }

    /// Without `reserves`, the nodes measure ample space, so every reservation is granted.
    void play(bool reserves) {
        for (std::size_t node = 0; node < volumes_.size(); ++node) {
            Volume& volume = volumes_[node];
            volume.before = volume.used;
            volume.size = volume.used + cluster_.node(node).core().replica_disk_bytes() +
                          (30 + pick(30)) * kBodyBytes;
            if (reserves) measure(node);
        }
        cluster_.run();
        begin();
        for (int step = 0; step < kSteps; ++step) {
            for (SimClient* const client : clients_) write(*client);
            if (reserves) measure(pick(volumes_.size()));
            if (reserves) disturb();
            cluster_.run(pick(300));
            cluster_.advance(Milliseconds(20 + 20 * pick(4)));
        }
        cluster_.unmute_all();
        cluster_.unstall_all();
        cluster_.advance(kWait);
    }
    bool is_overfilled() const {
        return std::ranges::any_of(volumes_, [](const auto& one) { return one.used > one.size; });
    }
    bool has_written() const {
        return std::ranges::any_of(volumes_, [](const auto& one) { return one.used > one.before; });
    }

private:
    struct Volume {
        std::uint64_t size = 0;
        std::uint64_t used = 0;
        std::uint64_t before = 0;
    };

    static constexpr ByteView kMark = "<a body begins>";
    static constexpr std::size_t kBodyBytes = 4000;
    static constexpr int kBacklog = 120;
    static constexpr int kSteps = 60;
    /// Messages expire or are due after this time. No replica waits as long with a second write.
    static constexpr Milliseconds kWait{2500};

    static SimClusterOptions options_of(std::size_t nodes, std::uint64_t seed) {
        SimClusterOptions options;
        options.nodes = nodes;
        options.seed = seed;
        options.shards = options.exact_timers = nodes > 1;
        if (nodes > 1) options.core.replicate = Replicate::durable;
        options.core.shard_log_bytes_max = 4 * kBodyBytes;
        return options;
    }
    std::size_t pick(std::size_t below) { return random_() % below; }
    SimClient& any_client() { return *clients_[pick(clients_.size())]; }

    void declare(ByteView name, const amqp::Table& arguments = {}) {
        any_client().call<amqp::QueueDeclareOk>(
            1, amqp::QueueDeclare{.queue = Bytes(name), .durable = true, .arguments = arguments});
        cluster_.run();
    }
    void bind(ByteView queue, ByteView exchange) {
        any_client().call<amqp::QueueBindOk>(
            1, amqp::QueueBind{.queue = Bytes(queue), .exchange = Bytes(exchange)});
    }
    void publish(SimClient& client, ByteView exchange, ByteView key, int count) const {
        amqp::Table headers;
        headers.add_long("x-delay", kWait.count());
        const Bytes properties =
            amqp::PropertiesBuilder().set_delivery_mode(2).set_headers(headers).build();
        const Bytes body = Bytes(kMark) + Bytes(kBodyBytes - kMark.size(), 'x');
        while (count-- > 0) client.publish_with(1, exchange, key, properties, body);
    }

    /// Leaves a backlog in "source", or in the delayed exchange, whose copies go to "target".
    void prepare() {
        amqp::Table arguments;
        arguments.add_string("x-dead-letter-exchange", "amq.fanout");
        if (writer_ == Writer::expiry) arguments.add_long("x-message-ttl", kWait.count());
        if (writer_ == Writer::requeue) {
            arguments.add_string("x-queue-type", "quorum");
            arguments.add_long("x-delivery-limit", -1);
        }
        declare("source", arguments);
        amqp::ExchangeDeclare later{
            .exchange = "later", .type = "x-delayed-message", .durable = true};
        later.arguments.add_string("x-delayed-type", "fanout");
        any_client().call<amqp::ExchangeDeclareOk>(1, later);
        for (const char* const name : {"target", "second", "third"}) {
            declare(name);
            bind(name, "amq.fanout");
            bind(name, "later");
        }
        cluster_.advance(Milliseconds{500});
        publish(any_client(), writer_ == Writer::delay ? "later" : "", "source", kBacklog);
        cluster_.run();
        cluster_.advance(Milliseconds{500});
    }

    void begin() {
        for (std::size_t node = 0; node < clients_.size(); ++node) {
            SimClient& client = *clients_[node];
            SimBroker& broker = cluster_.node(node);
            if (writer_ == Writer::transaction) client.call<amqp::TxSelectOk>(1, amqp::TxSelect{});
            if (writer_ == Writer::move)
                broker.begin(MoveMessages{.vhost = "/", .queue = "source", .target = "target"});
            if (writer_ == Writer::result)
                broker.core().on_alarm({.disk = true}, broker.clock().now());
            if (writer_ == Writer::result || writer_ == Writer::reject ||
                writer_ == Writer::requeue) {
                client.call<amqp::BasicQosOk>(1, amqp::BasicQos{0, 10, false});
                client.consume(1, "source");
            }
        }
    }

    void write(SimClient& client) {
        if (client.closed_by_broker()) return;
        if (writer_ == Writer::fanout) publish(client, "amq.fanout", "", 2);
        if (writer_ == Writer::publish || writer_ == Writer::transaction)
            publish(client, "", "target", 2);
        if (writer_ == Writer::transaction && (!has_written() || pick(4) == 0))
            client.send(1, amqp::TxCommit{});
        for (const Received& one : client.poll()) {
            const auto* const delivery = std::get_if<amqp::BasicDeliver>(&one.method);
            if (!delivery) continue;
            if (writer_ == Writer::result) {
                publish(client, "", "target", 1);
                client.ack(1, delivery->delivery_tag);
            } else {
                client.nack(1, delivery->delivery_tag, false, writer_ == Writer::requeue);
            }
        }
    }

    void measure(std::size_t node) {
        SimBroker& broker = cluster_.node(node);
        const Volume& volume = volumes_[node];
        const std::uint64_t taken = volume.used + broker.core().replica_disk_bytes();
        broker.leave_unreserved(volume.size - std::min(volume.size, taken));
    }

    /// Lets a follower lag, or delays the reports of a node.
    void disturb() {
        if (pick(4) != 0) return;
        cluster_.unmute_all();
        cluster_.unstall_all();
        const std::size_t from = pick(volumes_.size());
        const std::size_t to = pick(volumes_.size());
        if (from != to) pick(2) == 0 ? cluster_.mute(from, to) : cluster_.stall(from, to);
    }

    SimCluster cluster_;
    std::vector<Volume> volumes_;
    std::vector<SimClient*> clients_;
    const Writer writer_;
    std::mt19937_64 random_;
};

class SpaceSimulation : public testing::TestWithParam<std::tuple<std::size_t, Writer>> {};

INSTANTIATE_TEST_SUITE_P(
    Writers, SpaceSimulation,
    testing::Combine(
        testing::Values(1, 3),
        testing::Values(
            Writer::publish, Writer::fanout, Writer::transaction, Writer::result, Writer::move,
            Writer::reject, Writer::requeue, Writer::expiry, Writer::delay)));

TEST_P(SpaceSimulation, NothingIsWrittenThatWasNotReserved) {
    const auto [nodes, writer] = GetParam();
    for (const std::uint64_t seed : storage::seeds(3)) {
        SpaceRun run(nodes, writer, seed);
        run.play(true);
        EXPECT_TRUE(run.has_written()) << "seed " << seed;
        EXPECT_FALSE(run.is_overfilled()) << "seed " << seed;
    }
}

TEST_P(SpaceSimulation, AWriterThatIsGrantedEverythingOverfillsAVolume) {
    const auto [nodes, writer] = GetParam();
    SpaceRun run(nodes, writer, 1);
    run.play(false);
    EXPECT_TRUE(run.is_overfilled());
}

}  // namespace
}  // namespace lvt::broker
