// Translates the application environments in rabbitmq.config and advanced.config into lines of
// rabbitmq.conf:
//
//   {rabbit, [{tcp_listeners, [{"127.0.0.1", 5672}]}]}      listeners.tcp.1 = 127.0.0.1:5672
//   {rabbitmq_management, [{listener, [{port, 15672}]}]}    management.listener.port = 15672
//
// erlang_keys has the keys' names. erlang_arguments reads the same terms from Erlang's arguments.
#pragma once

#include "broker/config/load/erlang_settings.h"
#include "broker/config/load/faults.h"
#include "protocol/base/result.h"

#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

/// Reads a whole file. An `invalid` error reads "LINE: what was expected", and never quotes the
/// file.
[[nodiscard]] Result<ErlangSettings> read_erlang_config(std::string_view text);

/// Returns whether the text looks like Erlang terms and not like rabbitmq.conf.
[[nodiscard]] bool is_erlang_config(std::string_view text);

/// Reports a RefusedTerm. RabbitMQ ignores the terms that it does not know. So an unknown one is
/// only a warning, unless it looks misspelt or stands in a section about TLS, logins or listeners.
void report_term(
    const std::string& source, const std::string& path, Faults& faults,
    std::vector<std::string>& warnings);

/// Translates one term, such as "rabbit.heartbeat" with its value, and appends it to `out`.
void take_erlang_term(const std::string& path, const ErlangTerm& value, ErlangSettings& out);

}  // namespace lvt::broker
