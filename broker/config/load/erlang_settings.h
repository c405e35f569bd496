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

/// A term that is unknown, or whose value is not understood.
struct RefusedTerm {
    /// An example is "rabbit.auth_backends".
    std::string name;
    unsigned line = 0;
};

struct ErlangSettings {
    std::vector<ErlangSetting> keys;
    std::vector<RefusedTerm> refused;
};

}  // namespace lvt::broker
