#include "broker/logins/ldap/ldap_query.h"

#include "broker/auth/regex.h"
#include "broker/config/syntax/erlang_parser.h"
#include "broker/config/syntax/erlang_writer.h"
#include "broker/logins/ldap/ldap_text.h"
#include "protocol/base/log_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

namespace lvt::broker {

namespace {

using QueryKind = LdapQuery::Kind;
using TermKind = ErlangTerm::Kind;
using QueryArguments = std::span<const ErlangTerm>;

constexpr ByteView kBranchVariables[] = {
    "username",
    "user_dn",
    "vhost",
    "resource",
    "name",
    "permission",
    "routing_key",
    "client_id",
    "ad_domain",
    "ad_user"};

Error not_understood(const ErlangTerm& term) {
    return {
        ErrorKind::invalid,
        fmt::format("the query {} is not understood", log_text(erlang_text(term)))};
}

bool is_string_term(const ErlangTerm& term) { return term.kind == TermKind::text; }

bool is_attribute_term(const ErlangTerm& term) {
    return is_string_term(term) && is_attribute_name(term.text);
}

Result<LdapQuery> parse_condition(const ErlangTerm& term);

Result<LdapQuery> parse_strings(const ErlangTerm& term) {
    if (is_string_term(term)) return LdapQuery{.kind = QueryKind::string, .text = term.text};
    const std::vector<ErlangTerm>& items = term.items;
    if (term.kind != TermKind::tuple || items.size() < 2 || !is_string_term(items[1]))
        return not_understood(term);
    if (items.size() == 2 && items[0].is_atom("string")) return parse_strings(items[1]);
    if (items.size() != 3 || !items[0].is_atom("attribute") || !is_attribute_term(items[2]))
        return not_understood(term);
    return LdapQuery{.kind = QueryKind::attribute, .text = items[1].text, .name = items[2].text};
}

Result<LdapQuery> parse_branch(const ErlangTerm& term) {
    const std::vector<ErlangTerm>& items = term.items;
    if (term.kind != TermKind::tuple || items.size() != 3 || !items[1].is_scalar() ||
        std::ranges::count(kBranchVariables, items[0].text) == 0)
        return not_understood(term);
    Result<LdapQuery> inner = parse_condition(items[2]);
    if (inner.has_error()) return inner;
    return LdapQuery{
        .kind = QueryKind::branch,
        .text = items[1].text,
        .name = items[0].text,
        .parts = {std::move(*inner)}};
}

Result<LdapQuery> parse_parts(
    QueryKind kind, QueryArguments terms, Result<LdapQuery> (*parse)(const ErlangTerm&)) {
    LdapQuery query{kind};
    for (const ErlangTerm& term : terms) {
        Result<LdapQuery> part = parse(term);
        if (part.has_error()) return part;
        query.parts.push_back(std::move(*part));
    }
    return query;
}

Result<LdapQuery> parse_match(const ErlangTerm& term, QueryArguments arguments) {
    Result<LdapQuery> query = parse_parts(QueryKind::match, arguments, parse_strings);
    if (query.has_error() || query->parts[1].kind != QueryKind::string) return query;
    LdapVariables samples;
    for (const ByteView name : kBranchVariables) samples[Bytes(name)] = "x";
    if (Regex::parse(filled_regex(query->parts[1].text, samples)).has_error())
        return not_understood(term);
    return query;
}

/// The arguments are the DN's pattern, and optionally the attribute and the scope.
Result<LdapQuery> parse_entry_query(
    const ErlangTerm& term, QueryKind kind, QueryArguments arguments) {
    if (!is_string_term(arguments[0])) return not_understood(term);
    LdapQuery query{.kind = kind, .text = arguments[0].text, .name = "member"};
    if (arguments.size() > 1) {
        if (!is_attribute_term(arguments[1])) return not_understood(term);
        query.name = arguments[1].text;
    }
    if (arguments.size() < 3 || arguments[2].is_atom("subtree")) return query;
    for (const ByteView name : {"singlelevel", "single_level", "onelevel", "one_level"})
        if (arguments[2].is_atom(name)) query.scope = SearchScope::one_level;
    if (query.scope != SearchScope::one_level) return not_understood(term);
    return query;
}

Result<LdapQuery> parse_condition(const ErlangTerm& term) {
    if (term.kind != TermKind::tuple || term.items.size() < 2) return not_understood(term);
    const QueryArguments arguments = QueryArguments(term.items).subspan(1);
    const ErlangTerm& first = arguments[0];
    const auto is = [&](ByteView name, std::size_t least, std::size_t most) {
        return term.items[0].is_atom(name) && arguments.size() >= least && arguments.size() <= most;
    };
    if (is("constant", 1, 1) && (first.is_atom("true") || first.is_atom("false")))
        return LdapQuery{QueryKind::constant, first.is_atom("true")};
    if (is("exists", 1, 1)) return parse_entry_query(term, QueryKind::exists, arguments);
    if (is("in_group", 1, 2)) return parse_entry_query(term, QueryKind::in_group, arguments);
    if (is("in_group_nested", 1, 3))
        return parse_entry_query(term, QueryKind::in_group_nested, arguments);
    if (is("not", 1, 1)) return parse_parts(QueryKind::negation, arguments, parse_condition);
    if (is("equals", 2, 2)) return parse_parts(QueryKind::equals, arguments, parse_strings);
    if (is("match", 2, 2)) return parse_match(term, arguments);
    if (first.kind != TermKind::list) return not_understood(term);
    if (is("and", 1, 1)) return parse_parts(QueryKind::all, first.items, parse_condition);
    if (is("or", 1, 1)) return parse_parts(QueryKind::any, first.items, parse_condition);
    if (is("for", 1, 1)) return parse_parts(QueryKind::choice, first.items, parse_branch);
    return not_understood(term);
}

Result<ErlangTerm> parse_query_term(ByteView text) {
    Result<ErlangTerm> term = parse_erlang_term(text);
    if (term.has_value()) return term;
    return Error{ErrorKind::invalid, "the query's line " + term.error().message};
}

}  // namespace

bool LdapQuery::contains(Kind wanted) const {
    return kind == wanted ||
           std::ranges::any_of(parts, [wanted](const auto& one) { return one.contains(wanted); });
}

std::set<ByteView> LdapQuery::variables() const {
    std::set<ByteView> names = kind == Kind::branch ? std::set<ByteView>{name} : variables_in(text);
    for (const LdapQuery& part : parts) names.merge(part.variables());
    return names;
}

Result<LdapQuery> parse_ldap_query(ByteView text) {
    LVT_TRY_ASSIGN(const ErlangTerm term, parse_query_term(text));
    return parse_condition(term);
}

Result<TagQueries> parse_tag_queries(ByteView text) {
    LVT_TRY_ASSIGN(const ErlangTerm term, parse_query_term(text));
    if (term.kind != TermKind::list) return not_understood(term);
    TagQueries queries;
    for (const ErlangTerm& item : term.items) {
        if (!item.is_pair()) return not_understood(item);
        LVT_TRY_ASSIGN(LdapQuery query, parse_condition(item.items[1]));
        queries.emplace_back(item.items[0].text, std::move(query));
    }
    return queries;
}

}  // namespace lvt::broker
