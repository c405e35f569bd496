// LdapQuery: a query of RabbitMQ's LDAP plugin, such as {in_group, "cn=ops,dc=example"}.
#pragma once

#include "broker/logins/ldap/directory.h"

#include <set>
#include <utility>

namespace lvt::broker {

struct LdapQuery {
    enum class Kind : std::uint8_t {
        // These are true or false.
        constant,
        exists,
        in_group,
        in_group_nested,
        choice,
        negation,
        all,
        any,
        equals,
        match,
        // This is one branch of a `choice`, which is written `for`.
        branch,
        // These yield strings.
        string,
        attribute,
    };

    Kind kind = Kind::constant;
    bool constant = true;
    /// This is the pattern of a DN or a string, or the value that selects a branch.
    Bytes text = {};
    /// This is an attribute, or the variable that selects a branch.
    Bytes name = {};
    SearchScope scope = SearchScope::subtree;
    std::vector<LdapQuery> parts = {};

    [[nodiscard]] bool contains(Kind wanted) const;
    /// Returns the names of the variables that it uses at any depth. They are views of the query.
    [[nodiscard]] std::set<ByteView> variables() const;
};

using TagQueries = std::vector<std::pair<Bytes, LdapQuery>>;

/// Both take an Erlang term. They fail with `invalid`, and name the part that is not understood.
[[nodiscard]] Result<LdapQuery> parse_ldap_query(ByteView text);
[[nodiscard]] Result<TagQueries> parse_tag_queries(ByteView text);

}  // namespace lvt::broker
