// How a node takes part in a test kit. Without ApplicationOptions::kit, nothing here has an effect.
#include "broker/app/application.h"
#include "broker/app/http/sqs_server.h"
#include "broker/testkit/kit.h"
#include "broker/testkit/kit_state.h"

namespace lvt::broker {

const Clock& Application::message_clock() const {
    if (options_.kit) return options_.kit->state().clock;
    return clock_;
}

Result<void> Application::make_probe() {
    if (!options_.kit) return {};
    if (options_.config.io_threads != 0)
        return Error{ErrorKind::invalid, "io_threads: a test broker requires 0"};
    testkit::KitState& kit = options_.kit->state();
    probe_ = std::make_shared<testkit::NodeProbe>(
        options_.kit_node, *core_, kit.clock, kit.record, kit.rules);
    return {};
}

sqs::LeaseObserver* Application::lease_observer() const {
    return probe_ ? &probe_->recorder() : nullptr;
}

void Application::report_errors_to_kit(SessionOptions& session) const {
    if (!probe_) return;
    session.on_error = [this](const SessionId& id, std::uint16_t channel, const auto& error) {
        probe_->recorder().on_error(id, ChannelId(channel), error);
    };
}

void Application::attach_to_kit() {
    if (!probe_) return;
    probe_->connect(*core_thread_, *lanes_.front(), sqs_ ? &sqs_->endpoint() : nullptr, [this] {
        sqs_->arm();
    });
    options_.kit->state().nodes.attach(*probe_);
}

void Application::detach_from_kit() {
    if (probe_) options_.kit->state().nodes.detach(*probe_);
}

}  // namespace lvt::broker
