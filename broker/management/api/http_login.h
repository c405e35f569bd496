// Authenticates HTTP clients by name and password (RFC 7617), on the core's thread.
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
    /// It is null if the login has failed.
    const User* user = nullptr;
    /// The client gets this reason if the login has failed.
    std::string_view refusal = {};
};

/// Requires an Authorization header. `loopback_users` may log in only from this machine.
[[nodiscard]] HttpLogin log_in(
    const Topology& topology, const std::set<Bytes>& loopback_users, const http::Request& request,
    LogSink& log);

/// Returns the response that rejects the client, unless its user has the tag monitoring or
/// administrator.
[[nodiscard]] std::optional<http::Response> refuse_unless_monitor(
    const Topology& topology, const std::set<Bytes>& loopback_users, const http::Request& request,
    LogSink& log, std::string_view realm);

}  // namespace lvt::broker
