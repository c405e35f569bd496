// Users: who may log in, and what they may do.
#pragma once

#include "broker/auth/permissions.h"
#include "broker/core/api/metadata_command.h"

#include <map>
#include <vector>

namespace lvt::broker {

struct User : Rights {
    Bytes name;
    Bytes password_hash;
    /// See PutLimits.
    amqp::Table limits;
};

/// Returns `invalid` if a pattern is not a regular expression.
Result<TopicPermissions> make_topic_permissions(
    const PutTopicPermissions& command,
    Result<PermissionPattern> (*parse_pattern)(ByteView) = &PermissionPattern::parse);

/// Matches a topic permission, in which {client_id} stands for the ID of an MQTT client.
bool matches_for_client(const PermissionPattern& pattern, ByteView client_id, ByteView key);

class Users {
public:
    /// Returns null if the user does not exist.
    const User* find(ByteView name) const;
    /// A user that does not exist has empty rights.
    const Rights& rights_of(ByteView name) const;
    const std::map<Bytes, User, std::less<>>& all() const { return users_; }

    // These ignore commands about users that do not exist. They return `invalid` and change nothing
    // if a permission is not a regular expression.
    Result<void> apply(const PutUser& command);
    Result<void> apply(const DeleteUser& command);
    Result<void> apply(const PutPermissions& command);
    Result<void> apply(const DeletePermissions& command);
    Result<void> apply(const PutTopicPermissions& command);
    Result<void> apply(const DeleteTopicPermissions& command);
    void set_limits(ByteView name, const amqp::Table& limits);
    void forget_vhost(const Bytes& name);

    /// Appends the commands that recreate all users with their permissions and limits.
    void append_commands(std::vector<MetadataCommand>& out) const;

private:
    std::map<Bytes, User, std::less<>> users_;
};

}  // namespace lvt::broker
