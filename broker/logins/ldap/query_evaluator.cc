#include "broker/logins/ldap/query_evaluator.h"

#include "broker/auth/regex.h"
#include "protocol/base/text.h"

#include <algorithm>
#include <deque>
#include <set>

namespace lvt::broker {

namespace {

using Truth = QueryEvaluator::Truth;

Truth truth_of(bool value) { return value ? Truth::yes : Truth::no; }

Truth matches_any(ByteView pattern, const std::vector<Bytes>& subjects) {
    const Result<Regex> regex = Regex::parse(pattern);
    if (regex.has_error()) return Truth::unknown;
    for (const Bytes& subject : subjects) {
        const std::optional<bool> found = regex->find_in(subject);
        if (found != false) return found ? Truth::yes : Truth::unknown;
    }
    return Truth::no;
}

Truth equals_any(ByteView wanted, const std::vector<Bytes>& values, bool names_user) {
    return truth_of(std::ranges::any_of(values, [&](const Bytes& one) {
        if (!names_user) return one == wanted;
        return wanted.contains('=') ? comparable_dn(one) == comparable_dn(wanted)
                                    : equal_ignoring_case(one, wanted);
    }));
}

bool is_caseless(const LdapQuery& operand) {
    return operand.kind == LdapQuery::Kind::string &&
           std::ranges::any_of(operand.variables(), is_caseless_variable);
}

/// A rule may name a user in another spelling than the directory's. But virtual hosts and queues
/// that differ in case are different objects.
bool names_the_user(const LdapQuery& one, const LdapQuery& other) {
    return one.kind == LdapQuery::Kind::string &&
           (one.text == "${username}" || one.text == "${user_dn}") &&
           other.kind == LdapQuery::Kind::string && other.variables().empty();
}

}  // namespace

Result<Truth> QueryEvaluator::evaluate(const LdapQuery& query) {
    using Kind = LdapQuery::Kind;
    const bool is_compound = query.kind == Kind::choice || query.kind == Kind::negation ||
                             query.kind == Kind::all || query.kind == Kind::any;
    if (!is_compound && lacks_variable(query)) return Truth::unknown;
    switch (query.kind) {
        case Kind::constant:
            return truth_of(query.constant);
        case Kind::exists:
            return has_entry({filled_dn(query.text, variables_)});
        case Kind::in_group:
            return has_entry(
                {filled_dn(query.text, variables_),
                 SearchScope::base,
                 equality_filter(query.name, variables_.at("user_dn"))});
        case Kind::in_group_nested:
            return is_nested_member(query);
        case Kind::choice:
            return choose(query);
        case Kind::negation: {
            Result<Truth> inner = evaluate(query.parts[0]);
            if (inner.has_error() || (*inner != Truth::yes && *inner != Truth::no)) return inner;
            return truth_of(*inner == Truth::no);
        }
        case Kind::all:
        case Kind::any:
            return combine(query);
        case Kind::equals:
        case Kind::match:
            return compare(query);
        case Kind::branch:
        case Kind::string:
        case Kind::attribute:
            break;
    }
    return Truth::undefined;
}

bool QueryEvaluator::lacks_variable(const LdapQuery& query) const {
    using Kind = LdapQuery::Kind;
    std::set<ByteView> names = query.variables();
    if (query.kind == Kind::in_group || query.kind == Kind::in_group_nested)
        names.insert("user_dn");
    return !std::ranges::all_of(names, [this](ByteView name) { return variables_.contains(name); });
}

Result<Truth> QueryEvaluator::has_entry(const DirectorySearch& search) {
    LVT_TRY_ASSIGN(const SearchResult found, directory_.search(search));
    return found ? truth_of(!found->empty()) : Truth::undefined;
}

Result<Truth> QueryEvaluator::is_nested_member(const LdapQuery& query) {
    const Bytes wanted = comparable_dn(filled_dn(query.text, variables_));
    std::deque<Bytes> members{variables_.at("user_dn")};
    // Groups may contain each other, so each is searched once.
    std::set<Bytes> seen;
    for (; !members.empty(); members.pop_front()) {
        LVT_TRY_ASSIGN(
            const SearchResult groups,
            directory_.search(
                {group_base_, query.scope, equality_filter(query.name, members.front())}));
        if (!groups) return Truth::undefined;
        for (const DirectoryEntry& group : *groups) {
            if (comparable_dn(group.dn) == wanted) return Truth::yes;
            if (seen.insert(group.dn).second) members.push_back(group.dn);
        }
    }
    return Truth::no;
}

Result<Truth> QueryEvaluator::choose(const LdapQuery& query) {
    for (const LdapQuery& branch : query.parts) {
        const auto found = variables_.find(branch.name);
        if (found == variables_.end()) return Truth::unknown;
        const bool ignores_case = branch.name == "username" || is_caseless_variable(branch.name);
        if (equals_any(branch.text, {found->second}, ignores_case) == Truth::yes)
            return evaluate(branch.parts[0]);
    }
    return Truth::undefined;
}

/// As in RabbitMQ, an undefined part counts as false, unless it is the last one.
Result<Truth> QueryEvaluator::combine(const LdapQuery& query) {
    const bool needs_all = query.kind == LdapQuery::Kind::all;
    Truth result = truth_of(needs_all);
    for (const LdapQuery& part : query.parts) {
        Result<Truth> next = evaluate(part);
        if (next.has_error()) return next;
        const bool decides = *next != Truth::unknown && (*next == Truth::yes) != needs_all;
        if (decides) return &part == &query.parts.back() ? *next : truth_of(!needs_all);
        if (result != Truth::unknown) result = *next;
    }
    return result;
}

Result<Truth> QueryEvaluator::compare(const LdapQuery& query) {
    const bool is_match = query.kind == LdapQuery::Kind::match;
    LVT_TRY_ASSIGN(const std::vector<Bytes> left, strings(query.parts[0], false));
    LVT_TRY_ASSIGN(const std::vector<Bytes> right, strings(query.parts[1], is_match));
    const LdapQuery& first = query.parts[0];
    const LdapQuery& second = query.parts[1];
    const bool ignores_case =
        is_caseless(first) || (!is_match && (is_caseless(second) || names_the_user(first, second) ||
                                             names_the_user(second, first)));
    for (const Bytes& one : right) {
        const Truth truth = is_match ? matches_any(ignores_case ? "(?i)" + one : one, left)
                                     : equals_any(one, left, ignores_case);
        if (truth != Truth::no) return truth;
    }
    return Truth::no;
}

Result<std::vector<Bytes>> QueryEvaluator::strings(const LdapQuery& query, bool is_regex) {
    if (query.kind == LdapQuery::Kind::string)
        return std::vector{(is_regex ? filled_regex : filled_text)(query.text, variables_)};
    LVT_TRY_ASSIGN(
        const SearchResult found,
        directory_.search({.base = filled_dn(query.text, variables_), .attribute = query.name}));
    return found && !found->empty() ? found->front().values : std::vector<Bytes>();
}

}  // namespace lvt::broker
