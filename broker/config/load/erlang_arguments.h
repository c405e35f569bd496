// Reads Erlang's arguments, as RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS has them:
//
//   -rabbit heartbeat 30 loopback_users [] -setcookie secret
//   -rabbitmq_management load_definitions "/etc/x.json"
#pragma once

#include "broker/config/load/erlang_terms.h"

#include <string_view>

namespace lvt::broker {

struct ErlangArguments {
    ErlangSettings settings;
    /// The arguments ask for encrypted links between nodes.
    bool encrypts_links = false;
    /// This option names a further file with settings, which the broker does not read.
    std::string file_option;
    /// There are other arguments, which have no meaning here.
    bool has_others = false;
};
[[nodiscard]] ErlangArguments read_erlang_arguments(std::string_view text);

}  // namespace lvt::broker
