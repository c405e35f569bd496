// rabbitmq.config and advanced.config: the environments of RabbitMQ's applications, as lines of rabbitmq.conf.
//
//     {rabbit, [{tcp_listeners, [{"127.0.0.1", 5672}]}]}           listeners.tcp.1 = 127.0.0.1:5672
//     {rabbitmq_management, [{listener, [{port, 15672}]}]}         management.listener.port = 15672
//
// erlang_keys knows the keys' names, erlang_arguments takes the same terms from Erlang's command line.
#pragma once

#include "protocol/base/result.h"

#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

struct ErlangTerm;

/// A term as a line of rabbitmq.conf would say it.
struct ErlangSetting {
    std::string key;
    std::string value;
    /// Of the term, from 1.
    unsigned line = 0;
};

/// A term that has no meaning here.
struct IdleTerm {
    /// "rabbit.trace_vhosts"
    std::string name;
    unsigned line = 0;
    /// It decides who gets in: going on without it would let somebody in.
    bool about_access = false;
};

struct ErlangSettings {
    std::vector<ErlangSetting> keys;
    std::vector<IdleTerm> idle;
};

/// Of a whole file. ErrorKind::invalid: "LINE: what was expected"; no word of the text is in it.
[[nodiscard]] Result<ErlangSettings> read_erlang_config(std::string_view text);

/// Do these look like terms, and not like lines of rabbitmq.conf?
[[nodiscard]] bool is_erlang_config(std::string_view text);

/// Why a start ends that goes by a term which is not understood and decides who gets in.
[[nodiscard]] Error refused_term(const std::string& source, const std::string& name);

/// One of them, as "rabbit.heartbeat" and its value, behind what `out` has.
void take_erlang_term(const std::string& path, const ErlangTerm& value, ErlangSettings& out);

}  // namespace lvt::broker
