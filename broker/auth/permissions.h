// What a user may do in a virtual host: three regular expressions over resource names (RabbitMQ's configure, write, read).
#pragma once

#include "broker/auth/grants.h"
#include "broker/auth/regex.h"
#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

namespace lvt::broker {

/// Returns one name of each length that begins with the prefix. They continue with a control
/// character, which only a wildcard matches, and so they stand for all such names.
std::vector<Bytes> sample_names(ByteView prefix);

/// A regular expression, unanchored as in RabbitMQ; the empty one matches only the empty name.
class PermissionPattern {
public:
    PermissionPattern() = default;
    /// invalid where it is no regular expression; the text says why.
    static Result<PermissionPattern> parse(ByteView source);
    /// For one that is about to be set: invalid too where names exist that it takes too long to look at.
    static Result<PermissionPattern> parse_new(ByteView source);

    /// What takes too long to find out does not match.
    bool matches(ByteView name) const;
    /// Returns true only if it matches every name that begins with the prefix. It may fail to prove
    /// that for a pattern with lookaround, negated classes or other rare syntax.
    bool matches_all_from(ByteView prefix) const;
    const Bytes& source() const { return source_; }
    std::size_t compiled_bytes() const { return regex_ ? regex_->memory_bytes() : 0; }

private:
    Bytes source_;
    /// Nothing for ".*" and for the empty pattern, which need none.
    std::optional<Regex> regex_;
};

/// Which routing keys a user may publish (write) and bind (read) with at one topic exchange.
struct TopicPermissions {
    /// As they were given; the patterns have the names in them that stand for themselves.
    Bytes write_source;
    Bytes read_source;
    PermissionPattern write;
    PermissionPattern read;
};

struct Permissions {
    PermissionPattern configure;
    PermissionPattern write;
    PermissionPattern read;
};

/// Holds all that a user may do.
struct Rights {
    std::vector<Bytes> tags;
    /// The key is the virtual host. Without an entry, the user has no access to it.
    std::map<Bytes, Permissions, std::less<>> permissions;
    /// The keys are the virtual host and the exchange. Without an entry, any routing key is
    /// allowed.
    std::map<Bytes, std::map<Bytes, TopicPermissions, std::less<>>, std::less<>> topic_permissions;
    /// A token's scopes take the place of `permissions` and `topic_permissions`.
    std::optional<Grants> grants;
    /// `permissions` grants only the names about which an AccessDecider has been asked.
    bool is_partial = false;

    bool opens(ByteView vhost) const {
        return grants ? grants->opens(vhost) : permissions.contains(vhost);
    }
    bool has_tag(ByteView tag) const { return std::count(tags.begin(), tags.end(), tag) > 0; }
};

}  // namespace lvt::broker
