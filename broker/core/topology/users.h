// Users: who may log in, and what they may do.
#pragma once

#include "broker/auth/permissions.h"
#include "broker/core/api/metadata_command.h"

#include <map>
#include <vector>

namespace lvt::broker {

struct User {
    Bytes name;
    Bytes password_hash;
    std::vector<Bytes> tags;
    /// By virtual host; none = no access.
    std::map<Bytes, Permissions, std::less<>> permissions;
    /// By virtual host and exchange; where there are none for an exchange, every routing key may be used.
    std::map<Bytes, std::map<Bytes, TopicPermissions, std::less<>>, std::less<>> topic_permissions;
    /// See PutLimits.
    amqp::Table limits;
};

/// invalid where one of them is no regular expression.
Result<TopicPermissions> make_topic_permissions(
    const PutTopicPermissions& command,
    Result<PermissionPattern> (*parse_pattern)(ByteView) = &PermissionPattern::parse);

class Users {
public:
    /// Null where there is none.
    const User* find(ByteView name) const;
    const std::map<Bytes, User, std::less<>>& all() const { return users_; }

    // Commands about users that do not exist are ignored. invalid where a permission is no regular expression; nothing is changed then.
    Result<void> apply(const PutUser& command);
    Result<void> apply(const DeleteUser& command);
    Result<void> apply(const PutPermissions& command);
    Result<void> apply(const DeletePermissions& command);
    Result<void> apply(const PutTopicPermissions& command);
    Result<void> apply(const DeleteTopicPermissions& command);
    void set_limits(ByteView name, const amqp::Table& limits);
    void forget_vhost(const Bytes& name);

    /// Commands that make all of it.
    void append_commands(std::vector<MetadataCommand>& out) const;

private:
    std::map<Bytes, User, std::less<>> users_;
};

}  // namespace lvt::broker
