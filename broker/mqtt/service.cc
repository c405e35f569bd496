// The service that binds MQTT's ports, and connects the NodeHost to the core's thread.
#include "broker/mqtt/feature.h"
#include "broker/mqtt/node/node_host.h"
#include "broker/mqtt/session/session.h"
#include "broker/service/protocol_listeners.h"

namespace lvt::broker {
namespace {

class MqttService final : public Service {
public:
    explicit MqttService(NodeContext& node)
        : node_(node), timer_(node.thread->loop(), [this] { host_->on_timer(); }) {}

    Result<void> bind() override {
        const auto make_session = [this](SessionParts parts) {
            return std::make_unique<mqtt::Session>(std::move(parts), config(), *host_);
        };
        return listen_for_protocol(
            node_,
            "mqtt",
            make_session,
            {.subprotocols = {"mqtt", "mqttv3.1"},
             .requires_subprotocol = true,
             .accepts_text = false});
    }

    void attach() override {
        CoreThread& thread = *node_.thread;
        const std::size_t lane =
            thread.add_inner_lane([this](EffectBatch& batch) { host_->on_effects(batch); });
        mqtt::NodeHost::Hooks hooks;
        hooks.call = std::bind_front(&CoreThread::call, &thread);
        hooks.give = [&clients = node_.clients](LaneIndex to, LaneEffect effect) {
            EffectBatch batch;
            batch.push_back(std::move(effect));
            clients.lanes().at(to)->give(batch);
        };
        hooks.submit = std::bind_front(&CoreThread::submit_inner, &thread, lane);
        hooks.administer = std::bind_front(&CoreThread::administer, &thread);
        hooks.arm = [this](Milliseconds time) {
            timer_.arm_at_latest(time, node_.clock.now().monotonic);
        };
        // The functions that wait in the core's loop refer to the host.
        host_ = &node_.keep(
            std::make_shared<mqtt::NodeHost>(
                *node_.core, config(), random_, node_.log, std::move(hooks)));
        node_.parts.add(*host_);
        node_.relay_subscribers[mqtt::kRegistryService] =
            std::bind_front(&mqtt::NodeHost::on_relayed, host_);
        host_->on_change();
    }

    void on_change() override { host_->on_change(); }

private:
    const MqttConfig& config() const { return node_.config.of<MqttConfig>(); }

    NodeContext& node_;
    SystemRandom random_;
    LoopTimer timer_;
    mqtt::NodeHost* host_ = nullptr;
};

}  // namespace

std::unique_ptr<Service> make_mqtt_service(NodeContext& node) {
    return std::make_unique<MqttService>(node);
}

}  // namespace lvt::broker
