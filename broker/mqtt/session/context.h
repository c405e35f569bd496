// Context has what the parts of one MQTT connection share.
#pragma once

#include "broker/mqtt/codec.h"
#include "broker/mqtt/mqtt_config.h"
#include "broker/mqtt/session/core_link.h"
#include "broker/mqtt/session/host.h"
#include "broker/session/socket_session.h"

namespace lvt::broker::mqtt {

inline constexpr ByteView kForeignClientId = "the client ID belongs to another user";

struct Context : SocketContext {
    Context(SessionParts parts, const MqttConfig& settings, Host& node)
        : SocketContext(std::move(parts), settings.login_timeout), config(settings), host(node) {}

    ClientAddress address() const { return {lane, core.id()}; }

    /// Ends the connection after the current event. The first failure counts.
    void fail(Reason reason, Bytes text);
    void fail(const amqp::AmqpError& error);
    void write_log(LogLevel level, ByteView text) const;
    /// Returns the message that writes an entry of the stored session. An empty value erases it.
    MessagePtr entry(ByteView key, ByteView value) const;
    /// Writes an entry, and calls `done` once it is durable. A failure ends the connection.
    void store(ByteView key, ByteView value, std::function<void()> done);

    const MqttConfig& config;
    Host& host;
    CoreLink link{core};
    Bytes client_id;
    /// It is empty unless the session has a claim at its host.
    Bytes claimed_key;
    Version version = Version::v3_1_1;
    /// The session has durable queues, and entries in the session table.
    bool is_stored = false;
    /// The session's record has this salt for its first PacketIdentities. It is 0 outside a cluster.
    std::uint64_t first_salt = 0;
    /// A packet waits for the core, and the following input waits for that packet.
    bool is_busy = false;
    std::unique_ptr<Failure> failure;
};

[[nodiscard]] Reason reason_of(const amqp::AmqpError& error);
/// Returns the error that the test kit records.
[[nodiscard]] amqp::AmqpError amqp_error_of(const Failure& failure);
/// Replaces the reasons that only DISCONNECT may have.
[[nodiscard]] Reason connack_reason(Reason reason);

}  // namespace lvt::broker::mqtt
