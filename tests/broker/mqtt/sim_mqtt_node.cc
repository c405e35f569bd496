#include "tests/broker/mqtt/sim_mqtt_node.h"

namespace lvt::broker::mqtt {
namespace {

/// The sessions of clients have the slots below this one.
constexpr std::uint32_t kFirstHostSlot = 200;

}  // namespace

SimMqttNode::SimMqttNode(SimBroker& broker, std::uint64_t seed)
    : broker_(broker),
      random_(seed),
      host_(broker.core(), config_, random_, log_, hooks(), kFirstHostSlot) {
    broker.on_inner_turn = [this](TurnOutput& output) { on_turn(output); };
}

SimMqttNode::~SimMqttNode() {
    broker_.on_inner_turn = nullptr;
    broker_.inner_work.clear();
    for (const auto& [slot, connection] : connections_)
        connection.socket->is_closed_by_broker = true;
    for (const auto& socket : unaccepted_) socket->is_closed_by_broker = true;
}

NodeHost::Hooks SimMqttNode::hooks() {
    NodeHost::Hooks out;
    out.call = [this](std::function<void(Core&, Time)> work) {
        broker_.inner_work.emplace_back(
            [this, work = std::move(work)] { work(broker_.core(), now()); });
    };
    out.give = [this](LaneIndex /*lane*/, LaneEffect effect) {
        EffectBatch batch;
        batch.push_back(std::move(effect));
        deliver(std::move(batch));
    };
    out.submit = [this](CommandBatch commands) {
        broker_.inner_work.emplace_back(
            [this, batch = std::make_shared<CommandBatch>(std::move(commands))] {
                broker_.core().apply(broker_.inner_lane(), *batch, now());
            });
    };
    out.administer = std::bind_front(&SimMqttNode::administer, this);
    out.arm = [this](Milliseconds time) { timer_ = std::min(timer_.value_or(time), time); };
    return out;
}

void SimMqttNode::administer(AdminRequest request, std::function<void(AdminReply)> done) {
    const AdminId id(++last_request_);
    asked_[id] = std::move(done);
    broker_.inner_work.emplace_back(
        [this, id, asked = std::make_shared<AdminRequest>(std::move(request))] {
            broker_.core().administer(id, *asked, now());
        });
}

void SimMqttNode::on_turn(TurnOutput& output) {
    EffectBatch of_clients;
    EffectBatch of_host;
    for (LaneEffect& effect : std::exchange(output.effects[broker_.inner_lane()], {}))
        (session_of(effect).slot < kFirstHostSlot ? of_clients : of_host)
            .push_back(std::move(effect));
    if (!of_clients.empty()) deliver(std::move(of_clients));
    if (!of_host.empty()) host_.on_effects(of_host);
    for (const Relayed& relayed : output.relayed) host_.on_relayed(relayed);
    for (const AdminAnswer& answer : output.answers)
        if (const auto asked = asked_.extract(answer.id)) asked.mapped()(answer.reply);
}

void SimMqttNode::deliver(EffectBatch effects) {
    broker_.inner_work.emplace_back([this,
                                     batch = std::make_shared<EffectBatch>(std::move(effects))] {
        for (std::span<LaneEffect> rest = *batch; !rest.empty();) {
            const SessionId id = session_of(rest.front());
            const auto found = connections_.find(id.slot);
            const bool is_known = found != connections_.end() && found->second.epoch == id.epoch;
            rest = rest.subspan(is_known ? found->second.session->on_effects(rest, now()) : 1);
        }
        finish_turn();
    });
}

void SimMqttNode::poll() {
    broker_.inner_work.emplace_back([this] {
        accept();
        for (auto& [slot, connection] : connections_) serve(connection);
        if (timer_ && *timer_ <= now().monotonic) {
            timer_.reset();
            host_.on_timer();
        }
        finish_turn();
    });
}

void SimMqttNode::accept() {
    for (std::shared_ptr<SimSocket>& socket : std::exchange(unaccepted_, {})) {
        SessionId id{0, ++last_epoch_};
        while (connections_.contains(id.slot)) ++id.slot;
        ASSERT(id.slot < kFirstHostSlot);
        SessionParts parts{
            id,
            options_,
            pool_,
            random_,
            log_,
            commands_,
            {"device", true},
            now(),
            broker_.inner_lane()};
        connections_[id.slot] = {
            std::move(socket),
            std::make_unique<Session>(std::move(parts), config_, host_),
            id.epoch};
    }
}

void SimMqttNode::serve(Connection& connection) {
    Session& session = *connection.session;
    SimSocket& socket = *connection.socket;
    if (!connection.has_seen_close && session.wants_read()) {
        if (!socket.to_broker.empty()) {
            session.on_bytes(std::exchange(socket.to_broker, {}), now());
        } else if (socket.is_closed_by_client) {
            connection.has_seen_close = true;
            session.on_socket_closed(now());
        }
    }
    if (session.next_deadline().value_or(Milliseconds::max()) <= now().monotonic)
        session.on_timer(now());
}

void SimMqttNode::finish_turn() {
    std::erase_if(connections_, [this](auto& one) {
        Session& session = *one.second.session;
        const OutputBuffer& output = session.output_buffer();
        do {
            session.end_of_turn(now());
            while (!output.empty()) {
                one.second.socket->to_client += output.view();
                session.consume_output(output.view().size(), now());
            }
        } while (session.has_more_output());
        return one.second.socket->is_closed_by_broker = session.done();
    });
    if (!commands_.empty()) broker_.core().apply(broker_.inner_lane(), commands_, now());
}

}  // namespace lvt::broker::mqtt
