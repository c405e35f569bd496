// ServiceParts has what the parts of a node's MQTT service share. Only the core's thread uses it.
#pragma once

#include "broker/core/core.h"
#include "broker/core/definitions/service_list.h"
#include "broker/mqtt/mqtt_config.h"
#include "broker/mqtt/node/table_client.h"
#include "broker/mqtt/session/host.h"

namespace lvt::broker {
struct Queue;
struct QueueEntry;
struct SessionState;
}  // namespace lvt::broker

namespace lvt::broker::mqtt {

struct ServiceParts {
    const Topology& topology() const { return core.topology(); }
    bool is_clustered() const;
    /// Returns the clock that measures the delays of wills.
    std::uint64_t message_ms() const {
        return static_cast<std::uint64_t>(core.message_time(now).count());
    }
    /// Returns null if the core has ended the connection, and drops its commands.
    const SessionState* live_session(const ClientAddress& client) const;
    /// Returns null if the virtual host has no table of sessions.
    const QueueEntry* session_table(ByteView vhost) const;
    /// Returns that table if this node surely leads it, and has applied all of its writes.
    const Queue* led_session_table(ByteView vhost) const;

    const Core& core;
    const MqttConfig& config;
    Random& random;
    LogSink& log;
    TableClient tables;
    std::function<void(const ClientAddress&, Notice)> notify = nullptr;
    /// Runs the function as a later turn, whose commands for the tables it then submits.
    std::function<void(std::function<void()>)> run = nullptr;
    /// The function gets the reply in a later turn.
    std::function<void(AdminRequest, std::function<void(const AdminReply&)>)> administer = nullptr;
    Time now = {};
    ServiceList in_service = {};
};

}  // namespace lvt::broker::mqtt
