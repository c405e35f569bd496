// QueryEvaluator decides LdapQuery for one user and one question.
#pragma once

#include "broker/logins/ldap/ldap_query.h"
#include "broker/logins/ldap/ldap_text.h"

namespace lvt::broker {

class QueryEvaluator {
public:
    /// A query is `undefined` if it names a missing entry, or if no branch of a `for` applies. That
    /// grants nothing, and neither does its negation.
    enum class Truth : std::uint8_t { no, yes, undefined };

    /// `variables` must have `user_dn`. Nested groups are searched below `group_base`.
    QueryEvaluator(Directory& directory, LdapVariables variables, Bytes group_base)
        : directory_(directory),
          variables_(std::move(variables)),
          group_base_(std::move(group_base)) {}

    /// A failure of the directory fails the whole query, whatever surrounds the failing part.
    [[nodiscard]] Result<Truth> evaluate(const LdapQuery& query);

private:
    Result<Truth> has_entry(const DirectorySearch& search);
    Result<Truth> is_nested_member(const LdapQuery& query);
    Result<Truth> choose(const LdapQuery& query);
    Result<Truth> combine(const LdapQuery& query);
    Result<Truth> compare(const LdapQuery& query);
    Result<std::vector<Bytes>> strings(const LdapQuery& query, bool is_regex);

    Directory& directory_;
    const LdapVariables variables_;
    const Bytes group_base_;
};

}  // namespace lvt::broker
