// Logs the clients of a simulated broker in.
#include "broker/core/api/tables.h"
#include "broker/mqtt/session/traits.h"
#include "tests/broker/core/support/sim_broker.h"

namespace lvt::broker {

void SimClient::send_login(ByteView user, ByteView password) {
    to_broker_ += Bytes("AMQP\x00\x00\x09\x01", 8);
    expect<amqp::ConnectionStart>();
    amqp::ConnectionStartOk start_ok;
    amqp::Table capabilities;
    capabilities.add_bool("consumer_cancel_notify", true)
        .add_bool("connection.blocked", true)
        .add_bool("basic.nack", true)
        .add_bool("authentication_failure_close", true);
    start_ok.client_properties.add_table("capabilities", capabilities);
    start_ok.mechanism = "PLAIN";
    start_ok.response = Bytes(1, '\0') + Bytes(user) + Bytes(1, '\0') + Bytes(password);
    start_ok.locale = "en_US";
    send(0, start_ok);
}

void SimClient::open_vhost(ByteView vhost) {
    expect<amqp::ConnectionTune>();
    decoder_.set_frame_max(131'072);
    send(0, amqp::ConnectionTuneOk{2047, 131'072, 0});
    amqp::ConnectionOpen open;
    open.virtual_host = vhost;
    send(0, open);
    broker_.run();
    if (!inbox_.empty() && std::holds_alternative<amqp::ConnectionOpenOk>(inbox_.front().method))
        inbox_.pop_front();
}

SimClient& SimBroker::connect(ByteView user, ByteView password, ByteView vhost) {
    SimClient& client = begin_login(user, password);
    client.open_vhost(vhost);
    return client;
}

SimClient& SimBroker::begin_login(ByteView user, ByteView password) {
    const std::size_t lane = clients_.size() % lanes_.size();
    const auto slot = static_cast<std::uint32_t>(clients_.size());
    clients_.push_back(std::make_unique<SimClient>(*this, lane, slot, ++last_epoch_));
    clients_.back()->send_login(user, password);
    return *clients_.back();
}

SimClient& SimBroker::connect_as_mqtt(ByteView client_id) {
    SimClient& client = begin_login("guest", "guest");
    client.mqtt_client_id_ = Bytes(client_id);
    client.open_vhost("/");
    client.open_channel(1);
    return client;
}

void SimClient::pose_as_mqtt(CommandBatch& commands) const {
    for (LaneCommand& command : commands) {
        if (auto* const login = std::get_if<Login>(&command))
            login->request->traits = mqtt::kMqttTraits;
        else if (auto* const open = std::get_if<OpenVhost>(&command))
            open->request->client_id = *mqtt_client_id_;
        else if (
            auto* const publish = std::get_if<Publish>(&command);
            publish && is_table_name(publish->message->exchange()))
            command = WriteTable{
                publish->session, publish->channel, publish->publish_seqno, publish->message};
    }
}

void SimBroker::check_login(LoginCheck check) {
    authenticator_->check(
        std::move(check.attempt), [this, lane = check.lane, id = check.session](LoginResult login) {
            core_->on_login(lane, id, std::move(login), clock_.now());
            end_core_turn();
        });
}

}  // namespace lvt::broker
