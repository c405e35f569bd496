// Random histories of clients that await no replies and exit at any byte, under cuts, delays,
// hangs, crashes, alarms, lost leases and expulsions. No job may go without its result. No confirmed
// message may be lost to old bindings, to a conditional deletion, or to a command that has failed.
// Every wait must end when the faults do.
#include "broker/core/context/session_state.h"
#include "broker/core/topology/queue_parameter.h"
#include "broker/core/topology/topology.h"
#include "cluster/node/leases.h"
#include "tests/broker/core/support/sim_cluster.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <array>
#include <random>
#include <ranges>

namespace lvt::broker {
namespace {

constexpr std::size_t kNodes = 3;
constexpr int kJobs = 150;
constexpr std::size_t kSpareQueues = 24;

SimClusterOptions options_for(std::uint64_t seed) {
    SimClusterOptions options;
    options.nodes = kNodes;
    options.seed = seed;
    options.shards = options.exact_timers = true;
    options.drift = seed % 2 == 0;
    // With lanes, a broker reads its sockets in pieces of any size.
    options.lanes = seed % 5 < 2 ? 2 : 0;
    // With `quorum`, the queues that the history declares as classic ones live on one node.
    options.core.replicate = seed % 3 == 0 ? Replicate::quorum : Replicate::durable;
    return options;
}

/// Workers turn "jobs" into "results". Senders publish to an exchange that routes to "brief", which
/// they delete as empty and declare again, or else to "rest". They also use the newest binding of
/// "rest" that is answered, and a spare queue as soon as its one purge or deletion has failed.
class History {
public:
    explicit History(std::uint64_t seed) : nodes_(options_for(seed)), random_(seed) {
        for (const char* const name : {"jobs", "results", "rest"}) declare(name);
        for (std::size_t spare = 0; spare < kSpareQueues; ++spare) {
            SimClient& client = nodes_.client(pick(kNodes));
            client.declare_queue(1, spares_.emplace_back(fmt::format("spare{}", spare)));
            client.drop();
        }
        SimClient& setup = nodes_.client(0);
        amqp::ExchangeDeclare exchange{.exchange = "in", .type = "fanout", .durable = true};
        exchange.arguments.add_string("alternate-exchange", "amq.fanout");
        setup.call<amqp::ExchangeDeclareOk>(1, exchange);
        setup.call<amqp::QueueBindOk>(
            1, amqp::QueueBind{.queue = "rest", .exchange = "amq.fanout"});
        for (int job = 0; job < kJobs; ++job) setup.publish(1, "", "jobs", std::to_string(job));
        setup.send(0, amqp::ConnectionClose{});
        pass(1000);
        setup.expect<amqp::ConnectionCloseOk>();
    }

    void step() {
        const std::size_t node = pick(kNodes);
        if (pick(12) == 0)
            add_fault(node);
        else if (pick(25) == 0)
            heal();
        else if (pick(8) == 0)
            pass(pick(6) == 0 ? pick(12'000) : pick(300));
        else if (!nodes_.is_frozen(node))
            act(node, clients_.at(node).at(pick(2)));
        nodes_.run(pick(30));
        read_senders();
    }

    void check() {
        heal();
        pass(30'000);
        const auto finish = [this](Client& client) {
            client.clearing.clear();
            if (client.link != nullptr) read(client, false);
            if (client.link != nullptr) client.link->drop();
        };
        std::ranges::for_each(clients_ | std::views::join, finish);
        std::ranges::for_each(successors_ | std::views::join, finish);
        pass(1000);
        for (std::size_t node = 0; node < kNodes; ++node) check_rest(nodes_.node(node));
        std::set<Bytes> jobs = take("jobs");
        jobs.merge(take("results"));
        for (int job = 0; job < kJobs; ++job)
            EXPECT_TRUE(jobs.contains(std::to_string(job)))
                << "job " << job << " and its result are lost";
        received_.merge(take("rest"));
        cleared_.emplace_back("brief");
        for (const Bytes& queue : cleared_) {
            if (nodes_.node(0).core().topology().find_vhost("/")->find_queue(queue) != nullptr)
                received_.merge(take(queue));
        }
        for (const Bytes& body : confirmed_)
            EXPECT_TRUE(received_.contains(body)) << body << " is lost";
    }

private:
    struct Client {
        SimClient* link = nullptr;
        bool is_worker = false;
        /// A worker publishes on this channel, and consumes on channel 1.
        std::uint16_t publishes_on = 1;
        std::uint64_t published = 0;
        std::map<std::uint64_t, Bytes> unconfirmed;
        /// It awaits the binding of this key, and the purge or deletion of this queue.
        Bytes binding;
        Bytes clearing;
    };

    std::size_t pick(std::size_t below) { return random_() % below; }
    void pass(std::size_t milliseconds) {
        nodes_.advance(Milliseconds(static_cast<std::int64_t>(milliseconds)));
    }
    /// Clients must notice an error before the faults end.
    void read_senders() {
        for (std::size_t node = 0; node < kNodes; ++node) {
            for (Client& client : clients_.at(node))
                if (client.link != nullptr && !client.is_worker && !nodes_.is_frozen(node))
                    read(client, true);
        }
    }
    void declare(const Bytes& name) {
        amqp::QueueDeclare method{.queue = name, .durable = true};
        if (pick(2) == 0) method.arguments.add_string("x-queue-type", "quorum");
        // Jobs must not run out of attempts.
        if (!method.arguments.empty()) method.arguments.add_int("x-delivery-limit", -1);
        SimClient& client = nodes_.client(pick(kNodes));
        client.call<amqp::QueueDeclareOk>(1, method);
        client.drop();
    }

    void connect(std::size_t node, Client& client) {
        SimBroker& broker = nodes_.node(node);
        nodes_.run();
        if (!broker.core().is_serving(broker.clock().now())) return;
        client = {&nodes_.client(node), pick(2) == 0};
        if (!client.is_worker) return client.link->send(1, amqp::ConfirmSelect{true});
        client.publishes_on = static_cast<std::uint16_t>(1 + pick(2));
        client.link->open_channel(2);
        client.link->send(1, amqp::BasicQos{0, static_cast<std::uint16_t>(1 + pick(3)), false});
        client.link->send(
            1, amqp::BasicConsume{.queue = "jobs", .consumer_tag = "c", .no_wait = true});
    }

    void confirm(Client& client, const amqp::BasicAck& ack) {
        std::erase_if(client.unconfirmed, [&](const auto& one) {
            const bool is_covered =
                ack.multiple ? one.first <= ack.delivery_tag : one.first == ack.delivery_tag;
            if (is_covered) confirmed_.insert(one.second);
            return is_covered;
        });
    }

    void read(Client& client, bool works) {
        for (const Received& one : client.link->poll()) {
            if (const auto* const job = std::get_if<amqp::BasicDeliver>(&one.method)) {
                if (!works) continue;
                client.link->publish(client.publishes_on, "", "results", one.body);
                client.link->ack(1, job->delivery_tag);
            } else if (const auto* const got = std::get_if<amqp::BasicGetOk>(&one.method)) {
                received_.insert(one.body);
                client.link->ack(1, got->delivery_tag);
            } else if (const auto* const ack = std::get_if<amqp::BasicAck>(&one.method)) {
                confirm(client, *ack);
            } else if (const auto* const nack = std::get_if<amqp::BasicNack>(&one.method)) {
                auto& open = client.unconfirmed;
                open.erase(
                    nack->multiple ? open.begin() : open.lower_bound(nack->delivery_tag),
                    open.upper_bound(nack->delivery_tag));
            } else if (std::holds_alternative<amqp::QueueBindOk>(one.method)) {
                bound_key_ = std::exchange(client.binding, {});
            } else if (
                std::holds_alternative<amqp::QueuePurgeOk>(one.method) ||
                std::holds_alternative<amqp::QueueDeleteOk>(one.method)) {
                client.clearing.clear();
            } else if (
                std::holds_alternative<amqp::ChannelClose>(one.method) ||
                std::holds_alternative<amqp::ConnectionClose>(one.method)) {
                if (!client.clearing.empty()) use_after_error(client.clearing);
                return std::exchange(client.link, nullptr)->drop();
            }
        }
    }

    void act(std::size_t node, Client& client) {
        if (client.link == nullptr) return connect(node, client);
        read(client, true);
        if (client.link == nullptr) return;
        if (pick(20) == 0) {
            nodes_.node(node).run(static_cast<int>(pick(3)));
            return std::exchange(client.link, nullptr)->drop();
        }
        if (client.is_worker) return;
        SimClient& link = *client.link;
        switch (pick(9)) {
            case 0:
                link.send(
                    1, amqp::QueueDeclare{.queue = "brief", .durable = true, .no_wait = true});
                return link.send(
                    1, amqp::QueueBind{.queue = "brief", .exchange = "in", .no_wait = true});
            case 1:
                return link.send(
                    1, amqp::QueueDelete{.queue = "brief", .if_empty = true, .no_wait = true});
            case 2:
                link.send(
                    1, amqp::QueueDeclare{.queue = "brief", .durable = true, .no_wait = true});
                return link.send(1, amqp::BasicGet{.queue = "brief"});
            case 3:
                if (!client.binding.empty()) return;
                client.binding = std::to_string(++messages_);
                return link.send(
                    1,
                    amqp::QueueBind{
                        .queue = "rest", .exchange = "amq.direct", .routing_key = client.binding});
            case 4:
                return clear_spare(client);
            case 5:
            case 6:
                return bound_key_.empty() ? void() : publish(client, "amq.direct", bound_key_);
            default:
                return publish(client, "in", "");
        }
    }

    void publish(Client& client, ByteView exchange, ByteView key) {
        const Bytes body = fmt::format("message {} to '{}' with '{}'", ++messages_, exchange, key);
        client.unconfirmed[++client.published] = body;
        client.link->publish(1, exchange, key, body);
    }

    void clear_spare(Client& client) {
        if (spares_.empty() || !client.clearing.empty()) return;
        client.clearing = spares_.back();
        spares_.pop_back();
        if (pick(2) == 0) return client.link->send(1, amqp::QueuePurge{.queue = client.clearing});
        client.link->send(1, amqp::QueueDelete{.queue = client.clearing});
    }

    /// A new client at each node that serves publishes to the queue at once.
    void use_after_error(const Bytes& queue) {
        cleared_.push_back(queue);
        for (std::size_t node = 0; node < kNodes; ++node) {
            SimBroker& broker = nodes_.node(node);
            nodes_.run();
            if (nodes_.is_frozen(node) || !broker.core().is_serving(broker.clock().now())) continue;
            Client& client = successors_.at(node).emplace_back(&nodes_.client(node));
            client.link->send(1, amqp::ConfirmSelect{true});
            client.link->send(
                1, amqp::QueueDeclare{.queue = queue, .durable = true, .no_wait = true});
            publish(client, "", queue);
        }
    }

    void add_fault(std::size_t node) {
        const std::size_t other = (node + 1 + pick(kNodes - 1)) % kNodes;
        switch (pick(8)) {
            case 0:
                return nodes_.stall(node, other);
            case 1:
                return nodes_.mute(node, other);
            case 2:
                if (!nodes_.is_frozen(node) && !nodes_.is_frozen(other)) nodes_.cut(node, other);
                return;
            case 3:
                if (!absent_ || absent_ == node) nodes_.hold_metadata(*(absent_ = node), true);
                return;
            case 4:
                if (!absent_ || absent_ == node) nodes_.freeze(*(absent_ = node));
                return;
            case 5:
                if (!absent_) return;
                pass(pick(2) == 0 ? 10'100 : cluster::kAwaitedMs);
                return nodes_.expel(*absent_);
            case 6:
                if (!nodes_.is_frozen(node))
                    set_alarm(node, {.memory = pick(2) == 0, .disk = pick(2) == 0});
                return;
            default:
                if (absent_) return;
                clients_.at(node) = {};
                successors_.at(node).clear();
                nodes_.crash(node, pick(3));
                nodes_.run();
                nodes_.enter_service(node);
        }
    }

    void set_alarm(std::size_t node, AlarmState alarm) {
        nodes_.node(node).core().on_alarm(alarm, nodes_.node(node).clock().now());
        nodes_.node(node).end_turn();
    }

    void heal() {
        nodes_.unstall_all();
        nodes_.unmute_all();
        if (absent_) nodes_.wake(*absent_);
        if (absent_) nodes_.hold_metadata(*std::exchange(absent_, std::nullopt), false);
        for (std::size_t node = 0; node < kNodes; ++node) set_alarm(node, {});
        nodes_.run();
        for (std::size_t one = 0; one < kNodes; ++one)
            for (std::size_t other = one + 1; other < kNodes; ++other)
                if (!nodes_.joined(one, other)) nodes_.join(one, other);
    }

    static void check_rest(SimBroker& broker) {
        EXPECT_TRUE(broker.core().is_serving(broker.clock().now()));
        for (const auto& lane : broker.core().sessions())
            EXPECT_TRUE(std::ranges::all_of(lane, std::logical_not()))
                << "a connection has not ended";
        for (const auto& [name, value] : broker.core().topology().global_parameters())
            EXPECT_FALSE(read_closing_name(name).has_value()) << "a queue is still closed";
    }

    std::set<Bytes> take(ByteView queue) {
        SimClient& reader = nodes_.client(0);
        reader.consume(1, queue, true);
        pass(500);
        return reader.take_bodies() | std::ranges::to<std::set>();
    }

    SimCluster nodes_;
    std::mt19937_64 random_;
    std::array<std::array<Client, 2>, kNodes> clients_;
    std::array<std::vector<Client>, kNodes> successors_;
    std::vector<Bytes> spares_;
    /// The purge or deletion of these spare queues has failed.
    std::vector<Bytes> cleared_;
    Bytes bound_key_;
    /// This node is frozen, or cannot reach the leader of the definitions.
    std::optional<std::size_t> absent_;
    int messages_ = 0;
    std::set<Bytes> confirmed_;
    std::set<Bytes> received_;
};

TEST(RuleSimulation, LosesNoJobAndNoConfirmedMessage) {
    for (const std::uint64_t seed : storage::seeds(60)) {
        SCOPED_TRACE("LEVERET_SEED=" + std::to_string(seed));
        History history(seed);
        for (int step = 0; step < 400; ++step) history.step();
        history.check();
        if (HasFailure()) return;
    }
}

}  // namespace
}  // namespace lvt::broker
