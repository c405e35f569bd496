// Writes an Erlang term on one line, so that it can be the value of a key.
#pragma once

#include "broker/config/syntax/erlang_parser.h"

namespace lvt::broker {

/// parse_erlang_term() reads the result as the same term.
[[nodiscard]] std::string erlang_text(const ErlangTerm& term);

}  // namespace lvt::broker
