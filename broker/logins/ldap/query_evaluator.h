// QueryEvaluator decides LdapQuery for one user and one question.
#pragma once

#include "broker/logins/ldap/ldap_query.h"
#include "broker/logins/ldap/ldap_text.h"

namespace lvt::broker {

class QueryEvaluator {
public:
    enum class Truth : std::uint8_t {
        no,
        yes,
        /// The query names a missing entry, or no branch of a `for` applies. That grants nothing,
        /// and neither does its direct negation.
        undefined,
        /// The query needs a variable without a value, or cannot be decided. That grants nothing
        /// at any depth, but the other parts of an `and` or `or` may decide without it.
        unknown,
    };

    /// Nested groups are searched below `group_base`.
    QueryEvaluator(Directory& directory, LdapVariables variables, Bytes group_base)
        : directory_(directory),
          variables_(std::move(variables)),
          group_base_(std::move(group_base)) {}

    /// A failure of the directory fails the whole query, whatever surrounds the failing part.
    [[nodiscard]] Result<Truth> evaluate(const LdapQuery& query);

private:
    bool lacks_variable(const LdapQuery& query) const;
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
