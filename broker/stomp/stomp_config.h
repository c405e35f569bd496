// StompConfig holds the keys that decide how a STOMP session behaves. Its listeners are in
// Config::protocols.
#pragma once

#include "protocol/base/clock.h"

#include <cstdint>
#include <optional>
#include <string>

namespace lvt::broker {

struct StompConfig {
    /// A CONNECT without `login` or `passcode` gets these.
    std::string default_user = "guest";
    std::string default_password = "guest";
    std::string default_vhost = "/";
    std::string topic_exchange = "amq.topic";
    bool nack_requeues = true;
    /// This limits a body. max_message_size does too.
    std::uint64_t frame_bytes_max = std::uint64_t{4} * 1024 * 1024;
    /// This limits a frame before the login. If it is empty, initial_frame_max applies.
    std::optional<std::uint64_t> login_bytes_max;
    /// A SUBSCRIBE may not ask for a higher prefetch-count.
    std::uint16_t prefetch_max = UINT16_MAX;
    /// If it is empty, handshake_timeout applies. 0 means that there is no limit.
    std::optional<Milliseconds> login_timeout;
    /// A first frame other than CONNECT logs in as the default user.
    bool connects_implicitly = false;
    /// A client with a certificate needs no password.
    bool certificate_login = false;
    bool hides_server = false;
    /// All WebSocket messages are binary. Otherwise only those are that are not UTF-8.
    bool web_is_binary = false;
    /// The Authorization header of the WebSocket upgrade replaces the default user.
    bool web_uses_http_auth = false;
};

}  // namespace lvt::broker
