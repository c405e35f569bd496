// Logging in over HTTP with a name and a password (RFC 7617). The core's thread only.
#pragma once

#include "broker/http/message.h"
#include "protocol/base/bytes.h"
#include "protocol/base/log_sink.h"

#include <optional>
#include <set>
#include <string_view>

namespace lvt::broker {

class Topology;
struct User;

struct HttpLogin {
    /// Null: refused.
    const User* user = nullptr;
    /// What the client is told then.
    std::string_view refusal = {};
};

/// By the Authorization header, which is there. `loopback_users` come from the machine itself only.
[[nodiscard]] HttpLogin log_in(
    const Topology& topology, const std::set<Bytes>& loopback_users, const http::Request& request,
    LogSink& log);

/// For what only those may see who watch the broker (tags monitoring, administrator): how anybody else is answered.
[[nodiscard]] std::optional<http::Response> refuse_unless_monitor(
    const Topology& topology, const std::set<Bytes>& loopback_users, const http::Request& request,
    LogSink& log, std::string_view realm);

}  // namespace lvt::broker
