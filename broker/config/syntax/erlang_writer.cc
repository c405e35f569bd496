#include "broker/config/syntax/erlang_writer.h"

#include <fmt/format.h>

namespace lvt::broker {
namespace {

std::string erlang_quoted(std::string_view text, char quote) {
    std::string out(1, quote);
    for (const char one : text) {
        if (one == quote || one == '\\') out += '\\';
        const auto byte = static_cast<unsigned char>(one);
        out += byte < ' ' ? fmt::format("\\{:03o}", byte) : std::string(1, one);
    }
    return out + quote;
}

bool is_plain_atom(std::string_view name) {
    return !name.empty() && name[0] != '_' &&
           name.find_first_not_of("abcdefghijklmnopqrstuvwxyz_") == std::string_view::npos;
}

}  // namespace

std::string erlang_text(const ErlangTerm& term) {
    using TermKind = ErlangTerm::Kind;
    if (term.kind == TermKind::text) return erlang_quoted(term.text, '"');
    if (term.kind == TermKind::atom && !is_plain_atom(term.text))
        return erlang_quoted(term.text, '\'');
    if (term.is_scalar()) return term.text;
    std::string items;
    for (const ErlangTerm& item : term.items)
        items.append(items.empty() ? "" : ", ").append(erlang_text(item));
    return term.kind == TermKind::list ? '[' + items + ']' : '{' + items + '}';
}

}  // namespace lvt::broker
