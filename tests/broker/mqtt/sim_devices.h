// Clients of MQTT 3.1.1 for the simulated cluster. They know only what they send and are told.
#pragma once

#include "tests/broker/mqtt/sim_mqtt_node.h"

namespace lvt::broker::mqtt {

class SimDevice {
public:
    SimDevice(Bytes id, bool is_clean) : id_(std::move(id)), is_clean_(is_clean) {}
    virtual ~SimDevice() = default;

    /// Reads and writes. `dial` connects a new socket to some node, when the device needs one.
    void step(Milliseconds now, const std::function<void(std::shared_ptr<SimSocket>)>& dial);
    /// Closes the socket, and loses what it has not read, and the last bytes that it has written.
    void drop(std::size_t unsent_bytes = 0);
    /// The device loses its power, so it closes nothing and never returns.
    void switch_off() { is_off_ = true; }
    bool is_off() const { return is_off_; }
    bool is_connected() const { return is_connected_; }
    const Bytes& id() const { return id_; }

protected:
    /// Returns the flags and fields of a will for CONNECT.
    virtual std::pair<std::uint8_t, Bytes> will() const { return {}; }
    virtual void on_connected() {}
    virtual void on_publish(const PublishPacket& /*packet*/) {}
    virtual void on_ack(const AckPacket& /*packet*/) {}
    virtual void on_subscribed() {}
    virtual void proceed() {}
    void send(ByteView bytes) { socket_->to_broker += bytes; }

private:
    void connect();
    void read(Milliseconds now);

    Bytes id_;
    bool is_clean_;
    bool is_off_ = false;
    bool is_connected_ = false;
    std::shared_ptr<SimSocket> socket_;
    Milliseconds last_heard_{0};
    Milliseconds next_ping_{0};
};

/// Publishes the numbers below `limit`, and reuses each packet ID as soon as it is free.
class SimSender final : public SimDevice {
public:
    /// A retained number has a topic of its own.
    SimSender(const Bytes& topic, std::uint8_t qos, bool retain)
        : SimDevice(topic, false), qos_(qos), retain_(retain) {}

    int limit = 0;
    int completed = 0;

private:
    void on_connected() override;
    void on_ack(const AckPacket& packet) override;
    void proceed() override;

    std::uint8_t qos_;
    bool retain_;
    int sent_ = 0;
    /// Each ID has the packet that a new connection sends again. The oldest comes first.
    std::vector<std::pair<PacketId, Bytes>> open_;
};

/// Records what its application gets.
class SimReceiver final : public SimDevice {
public:
    SimReceiver(Bytes id, bool is_clean, Bytes filter)
        : SimDevice(std::move(id), is_clean), filter_(std::move(filter)) {}

    bool is_subscribed = false;
    /// The key is the topic.
    std::map<Bytes, std::vector<Bytes>> payloads;

private:
    void on_connected() override;
    void on_subscribed() override { is_subscribed = true; }
    void on_publish(const PublishPacket& packet) override;
    void on_ack(const AckPacket& packet) override;

    Bytes filter_;
    std::set<PacketId> unreleased_;
};

/// Keeps its availability in the retained topic "status/ID", with a will.
class SimPlug final : public SimDevice {
public:
    using SimDevice::SimDevice;

    /// The broker has acknowledged this connection's "online".
    bool is_announced() const { return is_connected() && is_announced_; }

private:
    std::pair<std::uint8_t, Bytes> will() const override;
    void on_connected() override;
    void on_ack(const AckPacket& /*packet*/) override { is_announced_ = true; }

    bool is_announced_ = false;
};

}  // namespace lvt::broker::mqtt
