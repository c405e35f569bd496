// SessionOptions: what a lane tells clients of the broker, and the limits it holds them to.
#pragma once

#include "broker/config/compatibility.h"
#include "protocol/amqp/amqp_error.h"
#include "protocol/amqp/frame.h"
#include "protocol/amqp/table.h"
#include "protocol/base/bytes.h"
#include "protocol/base/clock.h"

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace lvt::broker {

class BodyCredit;
struct SessionId;

/// The same for all connections of a lane, whatever their protocol; must outlive them.
struct SessionOptions {
    // server-properties of connection.start. Clients switch on product and version.
    Bytes product = "RabbitMQ";
    Bytes version = "3.13.7";
    Bytes platform = "Leveret";
    Bytes information = "Licensed under the Apache License 2.0";
    Bytes copyright = "Copyright (c) the Leveret authors";
    Bytes cluster_name = "rabbit@localhost";
    /// connection_start() for 0-9-1 without TLS and with it, made once for all connections. Empty: each makes its own.
    Bytes plain_start;
    Bytes tls_start;
    Compatibility compatibility;
    /// The credentials of a client that logs in with the mechanism ANONYMOUS.
    Bytes anonymous_user = "guest";
    Bytes anonymous_password = "guest";

    /// Offered in connection.start, in this order; EXTERNAL only where TLS is.
    std::vector<Bytes> mechanisms = {"AMQPLAIN", "PLAIN"};

    /// Offered in connection.tune; the client may ask for less. The channel_max counts open channels, it does not limit their
    /// numbers. 0 = no limit (channel_max, frame_max), no heartbeats (heartbeat_s).
    std::uint16_t channel_max = 2047;
    std::uint32_t frame_max = 131'072;
    std::uint16_t heartbeat_s = 60;
    /// An empty value means that there is no limit.
    std::optional<std::uint64_t> consumers_per_channel_max;
    /// Of frames before connection.tune-ok.
    std::uint32_t initial_frame_max = amqp::kFrameMaxLowest;
    /// Octets of a body; a larger one costs the channel (406).
    std::uint64_t max_message_size = 134'217'728;
    /// Shared by the connections of all lanes; null = no limit.
    BodyCredit* bodies = nullptr;

    /// Tells the test kit why the lane closes a channel, or the connection if the number is 0. It is
    /// empty without the kit.
    std::function<void(const SessionId&, std::uint16_t channel, const amqp::AmqpError&)> on_error;

    /// From the connection's start to connection.open-ok; 0 = no limit.
    Milliseconds handshake_timeout{10'000};
    /// How long a client waits that failed to log in or broke the handshake.
    Milliseconds login_failure_delay{3'000};
    /// How long the broker waits for connection.close-ok.
    Milliseconds close_timeout{30'000};

    /// Also encodes `plain_start` and `tls_start`, so it must follow all other changes.
    void set_cluster_name(Bytes name);
};

/// The frame of connection.start.
Bytes connection_start(const SessionOptions& options, bool asks_for_0_8, bool tls);

}  // namespace lvt::broker
