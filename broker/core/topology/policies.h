// Policies holds the policies of one virtual host, so that the ones for a name are found without
// trying them all.
#pragma once

#include "broker/auth/permissions.h"
#include "protocol/amqp/table.h"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

namespace lvt::broker {

struct Policy {
    Bytes pattern;
    Bytes apply_to;
    std::int32_t priority = 0;
    amqp::Table definition;
    /// It is not anchored, and the empty pattern matches every name.
    PermissionPattern regex;
    /// See PutPolicy.
    bool needs_all_keys = false;
};

/// Returns a text with which every name that the pattern matches begins. It may be empty.
Bytes literal_prefix(ByteView pattern);

/// Returns the memory that a queue or exchange needs for its copy of a policy.
std::uint64_t policy_copy_size(ByteView name, const amqp::Table& definition);

class Policies {
public:
    using ByName = std::map<Bytes, Policy, std::less<>>;
    using value_type = ByName::value_type;

    auto begin() const { return by_name_.begin(); }
    auto end() const { return by_name_.end(); }
    auto find(ByteView name) const { return by_name_.find(name); }
    bool contains(ByteView name) const { return by_name_.contains(name); }
    bool empty() const { return by_name_.empty(); }

    /// Requires that no policy has this name.
    const Policy& add(const Bytes& name, Policy policy);
    std::optional<Policy> take(ByteView name);

    /// Returns the policies whose literal prefix begins the name, in no certain order.
    std::vector<const value_type*> candidates(ByteView name) const;
    /// Returns the largest policy_copy_size(), or 0.
    std::uint64_t largest_copy() const { return copy_sizes_.empty() ? 0 : *copy_sizes_.rbegin(); }

private:
    ByName by_name_;
    /// Maps a literal prefix to the names of the policies that have it.
    std::map<Bytes, std::set<Bytes>, std::less<>> by_prefix_;
    std::multiset<std::uint64_t> copy_sizes_;
};

}  // namespace lvt::broker
