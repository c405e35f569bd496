// The service that binds MQTT's ports, and keeps the node's registry of client IDs.
#include "broker/core/topology/topology.h"
#include "broker/mqtt/feature.h"
#include "broker/mqtt/session/session.h"
#include "broker/service/protocol_listeners.h"

#include <boost/json/parse.hpp>

#include <mutex>

namespace lvt::broker {
namespace {

/// The core's thread owns the registry. The node keeps this object as long as that thread's loop.
class MqttHost final : public mqtt::Host {
public:
    explicit MqttHost(NodeContext& node) : node_(node) {}

    void claim(Bytes key, mqtt::ClientAddress client, bool is_generated) override {
        node_.thread->call([this, key = std::move(key), client, is_generated](Core& core, Time) {
            std::vector<cluster::NodeId> peers;
            // Earlier versions would pass the message to SQS.
            if (!is_generated && core.topology().supports(FeatureLevel::v0_4))
                if (const auto status = node_.cluster_status()) peers = status->others;
            registry_.claim(key, client, peers);
        });
    }

    void release(Bytes key, mqtt::ClientAddress client) override {
        node_.thread->call(
            [this, key = std::move(key), client](Core&, Time) { registry_.release(key, client); });
    }

    std::optional<Bytes> mapped_vhost(ByteView parameter, ByteView name) const override {
        const std::lock_guard lock(mutex_);
        const auto& vhosts = (parameter == mqtt::kVhostsByPort ? by_port_ : by_certificate_).vhosts;
        const auto found = vhosts.find(name);
        return found == vhosts.end() ? std::nullopt : std::optional(found->second);
    }

    bool is_clustered() const override { return node_.member != nullptr; }

    void on_relayed(const Relayed& relayed) {
        node_.thread->call([this, relayed](Core& core, Time) {
            registry_.on_relayed(relayed, core.topology().node());
        });
    }

    void read_parameters() {
        read_mapping(mqtt::kVhostsByPort, by_port_);
        read_mapping(mqtt::kVhostsByCertificate, by_certificate_);
    }

private:
    struct Mapping {
        /// Only the core's thread uses this copy of the parameter.
        Bytes json;
        std::map<Bytes, Bytes, std::less<>> vhosts;
    };

    void read_mapping(ByteView parameter, Mapping& mapping) {
        const auto& all = node_.core->topology().global_parameters();
        const auto found = all.find(parameter);
        const ByteView json = found == all.end() ? ByteView() : found->second;
        if (json == mapping.json) return;
        mapping.json = json;
        boost::system::error_code error;
        const boost::json::value value = boost::json::parse(mapping.json, error);
        const std::lock_guard lock(mutex_);
        mapping.vhosts.clear();
        if (!value.is_object()) return;
        for (const auto& entry : value.get_object())
            if (const auto* const vhost = entry.value().if_string())
                mapping.vhosts.emplace(ByteView(entry.key()), ByteView(*vhost));
    }

    void give(const mqtt::ClientAddress& client, LaneEffect effect) const {
        EffectBatch batch;
        batch.push_back(std::move(effect));
        node_.clients.lanes().at(client.lane)->give(batch);
    }

    NodeContext& node_;
    /// Each call of the registry is a turn of its own, so its hooks may call the core.
    mqtt::ClientRegistry registry_{{
        [this](const mqtt::ClientAddress& to) { give(to, mqtt::admission_of(to.session)); },
        [this](const mqtt::ClientAddress& to) { give(to, mqtt::eviction_of(to.session)); },
        [this](cluster::NodeId peer, Bytes bytes) { node_.core->relay(peer, std::move(bytes)); },
    }};
    /// It guards Mapping::vhosts.
    mutable std::mutex mutex_;
    Mapping by_port_;
    Mapping by_certificate_;
};

class MqttService final : public Service {
public:
    explicit MqttService(NodeContext& node)
        : node_(node), host_(node.keep(std::make_shared<MqttHost>(node))) {}

    Result<void> bind() override {
        const auto make_session = [&config = node_.config.of<MqttConfig>(),
                                   &host = host_](SessionParts parts) {
            return std::make_unique<mqtt::Session>(std::move(parts), config, host);
        };
        listen_for_protocol(
            node_,
            "mqtt",
            make_session,
            {.subprotocols = {"mqtt", "mqttv3.1"},
             .requires_subprotocol = true,
             .accepts_text = false});
        return {};
    }

    void attach() override {
        node_.relay_subscribers[mqtt::kRegistryService] =
            std::bind_front(&MqttHost::on_relayed, &host_);
        host_.read_parameters();
    }

    void on_change() override { host_.read_parameters(); }

private:
    NodeContext& node_;
    MqttHost& host_;
};

}  // namespace

std::unique_ptr<Service> make_mqtt_service(NodeContext& node) {
    return std::make_unique<MqttService>(node);
}

}  // namespace lvt::broker
