// Authenticates HTTP clients by name and password (RFC 7617), on the core's thread.
#pragma once

#include "broker/auth/authenticator.h"
#include "protocol/base/log_sink.h"
#include "protocol/http/message.h"

#include <functional>
#include <string_view>

namespace lvt::broker {

/// Returns the token of the header "Authorization: Bearer TOKEN".
std::optional<std::string_view> bearer_token(const http::Request& request);

class Topology;

/// Requires an Authorization header. The refusal in the result may be shown to the client.
void log_in(
    Authenticator& authenticator, const http::Request& request, LogSink& log, LoginDone done);

/// Calls `proceed` if the user has the tag monitoring or administrator. Otherwise it rejects the
/// client through `refuse`.
void admit_monitor(
    Authenticator& authenticator, const Topology& topology, const http::Request& request,
    LogSink& log, std::string_view realm, http::Respond refuse, std::function<void()> proceed);

}  // namespace lvt::broker
