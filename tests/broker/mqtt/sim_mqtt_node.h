// SimMqttNode runs real MQTT sessions and their NodeHost on the inner lane of a SimBroker.
#pragma once

#include "broker/mqtt/node/node_host.h"
#include "broker/mqtt/session/session.h"
#include "tests/broker/core/support/sim_broker.h"

namespace lvt::broker::mqtt {

/// Both ends can read what was written before the other one closed the socket.
struct SimSocket {
    Bytes to_broker;
    Bytes to_client;
    bool is_closed_by_client = false;
    bool is_closed_by_broker = false;
};

/// It must be destroyed before its broker crashes.
class SimMqttNode {
public:
    SimMqttNode(SimBroker& broker, std::uint64_t seed);
    ~SimMqttNode();
    SimMqttNode(const SimMqttNode&) = delete;
    SimMqttNode& operator=(const SimMqttNode&) = delete;

    /// The node accepts the socket in its next poll().
    void connect(std::shared_ptr<SimSocket> socket) { unaccepted_.push_back(std::move(socket)); }
    /// Adds a turn that reads the sockets and runs the timers.
    void poll();
    void administer(AdminRequest request, std::function<void(AdminReply)> done);

private:
    struct Connection {
        std::shared_ptr<SimSocket> socket;
        std::unique_ptr<Session> session;
        std::uint32_t epoch = 0;
        bool has_seen_close = false;
    };

    NodeHost::Hooks hooks();
    Time now() const { return broker_.clock().now(); }
    void on_turn(TurnOutput& output);
    void deliver(EffectBatch effects);
    void accept();
    void serve(Connection& connection);
    void finish_turn();

    SimBroker& broker_;
    SeededRandom random_;
    NullLogSink log_;
    MqttConfig config_;
    SessionOptions options_;
    MessagePool pool_;
    CommandBatch commands_;
    std::optional<Milliseconds> timer_;
    std::map<AdminId, std::function<void(AdminReply)>> asked_;
    std::uint64_t last_request_ = 100;
    std::uint32_t last_epoch_ = 0;
    NodeHost host_;
    std::vector<std::shared_ptr<SimSocket>> unaccepted_;
    /// The key is the slot.
    std::map<std::uint32_t, Connection> connections_;
};

}  // namespace lvt::broker::mqtt
