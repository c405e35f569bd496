// Erlang terms as text: what rabbitmq.config, advanced.config and Erlang's arguments are written in.
//
//     %% a comment                            up to the end of the line
//     [{rabbit, [{heartbeat, 30},             a list of tuples; an atom, an integer (also 16#1e, 1_000)
//                {default_pass, <<"x">>},     a binary: text, <<"x"/utf8>>, <<120>>
//                {log_dir, "/var" "/log"},    a text; neighbours are one
//                {'a b', 0.4}]}].             an atom in quotes, a number with a fraction; a '.' at the end
//
// Maps are read as lists of pairs. Functions, references and sizes of segments are not terms of a configuration.
#pragma once

#include "protocol/base/result.h"

#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

struct ErlangTerm {
    enum class Kind { atom, number, text, list, tuple };

    Kind kind = Kind::atom;
    /// Of atoms and texts what they say, of numbers their decimal notation.
    std::string text = {};
    /// Of lists and tuples.
    std::vector<ErlangTerm> items = {};
    /// Where it begins, from 1.
    unsigned line = 0;

    bool is_atom(std::string_view name) const { return kind == Kind::atom && text == name; }
    bool is_scalar() const { return kind != Kind::list && kind != Kind::tuple; }
    /// {KEY, VALUE}: as applications' environments are made of.
    bool is_pair() const {
        return kind == Kind::tuple && items.size() == 2 && items.front().kind == Kind::atom;
    }
};

/// How deep lists and tuples may nest.
inline constexpr unsigned kErlangDepthMax = 64;

/// One term, with or without the '.' behind it; nothing else may follow. ErrorKind::invalid: "LINE: what was expected", without a word of
/// the text, which may be a password.
[[nodiscard]] Result<ErlangTerm> parse_erlang_term(std::string_view text);

}  // namespace lvt::broker
