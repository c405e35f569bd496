#include "broker/logins/ldap/query_evaluator.h"

#include "broker/auth/regex.h"

#include <algorithm>
#include <deque>
#include <set>

namespace lvt::broker {

namespace {

using Truth = QueryEvaluator::Truth;

Truth truth_of(bool value) { return value ? Truth::yes : Truth::no; }

Truth matches_any(ByteView pattern, const std::vector<Bytes>& subjects) {
    const Result<Regex> regex = Regex::parse(pattern);
    if (regex.has_error()) return Truth::undefined;
    for (const Bytes& subject : subjects) {
        const std::optional<bool> found = regex->find_in(subject);
        if (found != false) return found ? Truth::yes : Truth::undefined;
    }
    return Truth::no;
}

}  // namespace

Result<Truth> QueryEvaluator::evaluate(const LdapQuery& query) {
    using Kind = LdapQuery::Kind;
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
            if (inner.has_error() || *inner == Truth::undefined) return inner;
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

Result<Truth> QueryEvaluator::has_entry(const DirectorySearch& search) {
    const Result<SearchResult> found = directory_.search(search);
    if (found.has_error()) return found.error();
    return *found ? truth_of(!(*found)->empty()) : Truth::undefined;
}

Result<Truth> QueryEvaluator::is_nested_member(const LdapQuery& query) {
    const Bytes wanted = comparable_dn(filled_dn(query.text, variables_));
    std::deque<Bytes> members{variables_.at("user_dn")};
    // Groups may contain each other, so each is searched once.
    std::set<Bytes> seen;
    for (; !members.empty(); members.pop_front()) {
        const Result<SearchResult> groups = directory_.search(
            {group_base_, query.scope, equality_filter(query.name, members.front())});
        if (groups.has_error()) return groups.error();
        if (!*groups) return Truth::undefined;
        for (const DirectoryEntry& group : **groups) {
            if (comparable_dn(group.dn) == wanted) return Truth::yes;
            if (seen.insert(group.dn).second) members.push_back(group.dn);
        }
    }
    return Truth::no;
}

Result<Truth> QueryEvaluator::choose(const LdapQuery& query) {
    for (const LdapQuery& branch : query.parts) {
        const auto found = variables_.find(branch.name);
        if (found == variables_.end()) break;
        if (found->second == branch.text) return evaluate(branch.parts[0]);
    }
    return Truth::undefined;
}

/// As in RabbitMQ, an undefined part counts as false, unless it is the last one.
Result<Truth> QueryEvaluator::combine(const LdapQuery& query) {
    const bool needs_all = query.kind == LdapQuery::Kind::all;
    Truth last = truth_of(needs_all);
    for (const LdapQuery& part : query.parts) {
        if ((last == Truth::yes) != needs_all) return truth_of(!needs_all);
        Result<Truth> next = evaluate(part);
        if (next.has_error()) return next;
        last = *next;
    }
    return last;
}

Result<Truth> QueryEvaluator::compare(const LdapQuery& query) {
    const bool is_match = query.kind == LdapQuery::Kind::match;
    const Result<std::vector<Bytes>> left = strings(query.parts[0], false);
    if (left.has_error()) return left.error();
    const Result<std::vector<Bytes>> right = strings(query.parts[1], is_match);
    if (right.has_error()) return right.error();
    for (const Bytes& one : *right) {
        const Truth truth =
            is_match ? matches_any(one, *left) : truth_of(std::ranges::count(*left, one) > 0);
        if (truth != Truth::no) return truth;
    }
    return Truth::no;
}

Result<std::vector<Bytes>> QueryEvaluator::strings(const LdapQuery& query, bool is_regex) {
    if (query.kind == LdapQuery::Kind::string)
        return std::vector{(is_regex ? filled_regex : filled_text)(query.text, variables_)};
    const Result<SearchResult> found =
        directory_.search({.base = filled_dn(query.text, variables_), .attribute = query.name});
    if (found.has_error()) return found.error();
    return *found && !(*found)->empty() ? (*found)->front().values : std::vector<Bytes>();
}

}  // namespace lvt::broker
