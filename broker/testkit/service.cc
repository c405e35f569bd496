// KitService connects a node of a test broker to its kit.
#include "broker/service/service.h"

#include "broker/links/runtime/link_supervisor.h"
#include "broker/sqs/server.h"
#include "broker/testkit/feature.h"
#include "broker/testkit/kit.h"
#include "broker/testkit/kit_state.h"

namespace lvt::broker {
namespace {

class KitService final : public Service {
public:
    explicit KitService(NodeContext& node) : node_(node), kit_(node.options.kit->state()) {}
    /// After a failed start, the core's thread has not detached the probe.
    ~KitService() override { detach(); }

    Result<void> bind() override {
        if (node_.config.io_threads != 0)
            return Error{ErrorKind::invalid, "io_threads: a test broker requires 0"};
        probe_ = &node_.keep(
            std::make_shared<testkit::NodeProbe>(node_.options.kit_node, *node_.core, kit_));
        if (auto* const sqs = node_.parts.find<SqsServer>()) sqs->set_observer(probe_->recorder());
        node_.clients.session_options().on_error =
            [probe = probe_](const SessionId& id, std::uint16_t channel, const auto& error) {
                probe->recorder().on_error(id, ChannelId(channel), error);
            };
        return {};
    }

    void attach() override {
        auto* const sqs = node_.parts.find<SqsServer>();
        Lane& lane = *node_.clients.lanes().front();
        probe_->connect(
            *node_.thread, lane, sqs ? &sqs->endpoint() : nullptr, [sqs] { sqs->arm(); });
        probe_->set_on_advance(
            std::bind_front(&LinkSupervisor::skip_delays, node_.parts.find<LinkSupervisor>()));
        if (sqs) sqs->handler().set_tap(probe_->sqs_tap());
        node_.on_core_exit.emplace_back([this] { detach(); });
        kit_.nodes.attach(*probe_);
    }

private:
    void detach() {
        if (probe_) kit_.nodes.detach(*probe_);
    }

    NodeContext& node_;
    testkit::KitState& kit_;
    testkit::NodeProbe* probe_ = nullptr;
};

}  // namespace

std::unique_ptr<Service> make_kit_service(NodeContext& node) {
    return std::make_unique<KitService>(node);
}

}  // namespace lvt::broker
