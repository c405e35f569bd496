// The settings that Erlang terms are translated into.
#pragma once

#include <string>
#include <vector>

namespace lvt::broker {

struct ErlangTerm;

/// A term in the form of a line of rabbitmq.conf.
struct ErlangSetting {
    std::string key;
    std::string value;
    /// The term's line number starts at 1.
    unsigned line = 0;
};

/// A term that has no meaning here.
struct IdleTerm {
    /// An example is "rabbit.trace_vhosts".
    std::string name;
    unsigned line = 0;
    /// The term restricts access, so ignoring it could admit unwanted clients.
    bool about_access = false;
};

struct ErlangSettings {
    std::vector<ErlangSetting> keys;
    std::vector<IdleTerm> idle;
};

}  // namespace lvt::broker
