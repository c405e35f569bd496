// RandomWork: a workload on a QueueGraph, generated from a seed. Clients publish, consume, settle,
// get and purge, and operators move messages.
#pragma once

#include "tests/broker/core/support/queue_graph.h"
#include "tests/broker/core/support/sim_broker.h"

#include <map>
#include <set>

namespace lvt::broker {

class RandomWork {
public:
    /// The ids of transient messages begin with this prefix.
    static constexpr const char* kTransient = "t";

    /// With `transient`, some messages are transient.
    RandomWork(std::mt19937_64& random, const QueueGraph& graph, bool transient)
        : random_(random),
          graph_(graph),
          transient_(transient),
          large_one_in_(chance(8) ? 10 : 100) {}

    /// Connects a new set of clients.
    void connect(SimBroker& broker);
    /// Each step is a client's action, passing time, some work of the broker, or a sync.
    void run(int steps);
    /// Drops the connections of all clients.
    void drop();

    /// A body begins with the id of its message.
    static Bytes id_of(ByteView body) { return Bytes(body.substr(0, body.find(' '))); }
    bool is_confirmed(const Bytes& id) const { return confirmed_.contains(id); }

private:
    struct Client {
        SimClient* sim = nullptr;
        std::uint64_t next_seqno = 1;
        std::map<std::uint64_t, Bytes> unconfirmed;
        std::set<std::uint64_t> unacked;
        bool consuming = false;
        bool no_ack = false;
    };

    void act(Client& client);
    /// Browses messages, or moves some to another queue, as an operator would.
    void operate();
    void publish(Client& client);
    Bytes send_message(Client& client, std::uint16_t channel);
    void consume(Client& client);
    void settle(Client& client);
    void poll();
    void on_received(Client& client, const Received& received);
    void on_confirm(Client& client, std::uint64_t seqno, bool multiple, bool good);
    /// Opens the channel and selects its mode, without waiting for the replies.
    static void open(Client& client, std::uint16_t channel);

    bool chance(int one_in) { return random_() % one_in == 0; }
    const Bytes& any_queue() { return graph_.name(random_() % graph_.size()); }

    std::mt19937_64& random_;
    const QueueGraph& graph_;
    bool transient_;
    /// One in this many messages has a body that is stored in pieces.
    int large_one_in_;
    SimBroker* broker_ = nullptr;
    std::vector<Client> clients_;
    std::set<Bytes> confirmed_;
    std::uint64_t last_id_ = 0;
};

}  // namespace lvt::broker
