// Tests that random scripts with no-wait leave the same result however their client ends.
#include "tests/broker/core/failover/failover_fixture.h"
#include "tests/storage/seeds.h"

#include <random>

namespace lvt::broker {
namespace {

/// Runs a random script with no-wait on the queues of the client's own node.
class RandomScript {
public:
    enum class End : std::uint8_t { stays, closes, exits };

    RandomScript(SimClusterOptions options, std::uint64_t seed)
        : nodes_(std::move(options)), random_(seed) {}

    /// Returns the definitions and messages that the script leaves.
    Bytes run(End end) {
        nodes_.client(0).declare_queue(1, "elsewhere");
        const bool declares_first = chance(2);
        if (declares_first) declare_all();
        nodes_.advance(Milliseconds{300});
        nodes_.stall(0, 1);
        client_.send(1, amqp::QueuePurge{.queue = "elsewhere", .no_wait = true});
        if (!declares_first) declare_all();
        for (int step = 0; step < 8; ++step) send_any();
        if (end == End::closes) client_.send(0, amqp::ConnectionClose{});
        nodes_.run();
        if (end == End::exits) client_.drop();
        nodes_.advance(Milliseconds{100});
        nodes_.unstall_all();
        nodes_.advance(Milliseconds{300});
        return describe();
    }

private:
    bool chance(unsigned one_in) { return random_() % one_in == 0; }
    const Bytes& queue() { return queues_[random_() % queues_.size()]; }
    const Bytes& exchange() { return exchanges_[random_() % exchanges_.size()]; }
    void declare_queue(const Bytes& name) {
        client_.send(1, amqp::QueueDeclare{.queue = name, .durable = true, .no_wait = true});
    }
    void declare_exchange(const Bytes& name) {
        amqp::ExchangeDeclare method{.exchange = name, .type = "fanout", .no_wait = true};
        method.auto_delete = name == exchanges_.front();
        client_.send(1, method);
    }
    void bind() {
        client_.send(1, amqp::QueueBind{.queue = queue(), .exchange = exchange(), .no_wait = true});
    }
    void publish() {
        const Bytes body = std::to_string(++published_);
        if (chance(3)) return client_.publish(1, "", queue(), body);
        client_.publish(1, exchange(), "", body);
    }
    void declare_all() {
        for (const Bytes& name : queues_) declare_queue(name);
        for (const Bytes& name : exchanges_) declare_exchange(name);
        for (int step = 0; step < 4; ++step) bind();
        for (int step = 0; step < 4; ++step) publish();
    }
    template <class M>
    void link_exchanges() {
        client_.send(1, M{.destination = exchanges_[1], .source = exchanges_[0], .no_wait = true});
    }
    void send_any() {
        switch (random_() % 10) {
            case 0:
                return declare_queue(queue());
            case 1:
                return declare_exchange(exchange());
            case 2:
                return bind();
            case 3:
                return publish();
            case 4:
                return link_exchanges<amqp::ExchangeBind>();
            case 5:
                return client_.send(
                    1, amqp::QueuePurge{.queue = chance(4) ? Bytes() : queue(), .no_wait = true});
            case 6:
                return client_.send(
                    1,
                    amqp::ExchangeDelete{
                        .exchange = exchange(), .if_unused = chance(4), .no_wait = true});
            case 7:
                return link_exchanges<amqp::ExchangeUnbind>();
            default:
                return client_.send(
                    1, amqp::QueueDelete{.queue = queue(), .if_empty = chance(4), .no_wait = true});
        }
    }
    Bytes describe() {
        Bytes out;
        const VirtualHost& vhost = *nodes_.node(1).core().topology().find_vhost("/");
        SimClient& reader = nodes_.client(1);
        for (const Bytes& name : queues_) {
            if (!vhost.find_queue(name)) continue;
            out += "\nqueue " + name + ":";
            while (const auto message = reader.get(1, name)) out += " " + message->body;
        }
        for (const Bytes& name : exchanges_) {
            const Exchange* const exchange = vhost.find_exchange(name);
            if (!exchange) continue;
            out += "\nexchange " + name + ":";
            for (const auto& [key, target] : exchange->bindings()) out += " " + key.destination;
        }
        return out;
    }

    const std::vector<Bytes> queues_{"a", "b", "c"};
    const std::vector<Bytes> exchanges_{"a", "x"};
    SimCluster nodes_;
    SimClient& client_ = nodes_.client(1);
    std::mt19937_64 random_;
    int published_ = 0;
};

void expect_result_of_staying(RandomScript::End end) {
    SimClusterOptions options;
    options.nodes = 3;
    options.shards = options.exact_timers = true;
    options.core.replicate = Replicate::durable;
    for (const std::uint64_t seed : storage::seeds(300)) {
        SCOPED_TRACE("LEVERET_SEED=" + std::to_string(seed));
        ASSERT_EQ(
            RandomScript(options, seed).run(end),
            RandomScript(options, seed).run(RandomScript::End::stays));
    }
}

TEST(RandomScripts, LeaveTheSameIfTheirClientCloses) {
    expect_result_of_staying(RandomScript::End::closes);
}

TEST(RandomScripts, LeaveTheSameIfTheirClientExits) {
    expect_result_of_staying(RandomScript::End::exits);
}

}  // namespace
}  // namespace lvt::broker
