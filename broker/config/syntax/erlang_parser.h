// Parses Erlang terms, the syntax of rabbitmq.config, advanced.config and Erlang's arguments:
//
//   %% a comment                          up to the end of the line
//   [{rabbit, [{heartbeat, 30},           a list of tuples, atoms, an integer (also 16#1e, 1_000)
//              {default_pass, <<"x">>},   a binary (also <<"x"/utf8>>, <<120>>)
//              {log_dir, "/var" "/log"},  a string; adjacent strings are joined
//              {'a b', 0.4}]}].           a quoted atom, a float, and the final '.'
//
// Maps are read as lists of pairs. Functions, references and segment sizes are not supported.
#pragma once

#include "protocol/base/result.h"

#include <string>
#include <string_view>
#include <vector>

namespace lvt::broker {

struct ErlangTerm {
    enum class Kind { atom, number, text, list, tuple };

    Kind kind = Kind::atom;
    /// Holds the content of an atom or string, or the decimal notation of a number.
    std::string text = {};
    /// Holds the elements of a list or tuple.
    std::vector<ErlangTerm> items = {};
    /// The term begins on this line. The first line is 1.
    unsigned line = 0;

    bool is_atom(std::string_view name) const { return kind == Kind::atom && text == name; }
    bool is_scalar() const { return kind != Kind::list && kind != Kind::tuple; }
    /// Returns whether the term is {KEY, VALUE}, the form of an entry in an application's
    /// environment.
    bool is_pair() const {
        return kind == Kind::tuple && items.size() == 2 && items.front().kind == Kind::atom;
    }
};

/// Limits the nesting of lists and tuples.
inline constexpr unsigned kErlangDepthMax = 64;

/// Parses exactly one term, with or without a final '.'. An `invalid` error reads "LINE: what was
/// expected". It never quotes the text, which may be a password.
[[nodiscard]] Result<ErlangTerm> parse_erlang_term(std::string_view text);

/// Works like parse_erlang_term(), and also reads each call `m:f(A, B)` as `{'m:f', [A, B]}`.
[[nodiscard]] Result<ErlangTerm> parse_erlang_calls(std::string_view text);

}  // namespace lvt::broker
