#include "broker/core/topology/users.h"

namespace lvt::broker {

namespace {

/// Escapes the text for use as a literal in a regular expression.
Bytes pattern_quoted(ByteView text) {
    Bytes out;
    for (const char c : text) {
        if (ByteView("\\^$.|?*+()[]{}").find(c) != ByteView::npos) out += '\\';
        out += c;
    }
    return out;
}

Bytes replaced(Bytes text, ByteView what, ByteView by) {
    for (std::size_t at = text.find(what); at != Bytes::npos; at = text.find(what, at + by.size()))
        text.replace(at, what.size(), by);
    return text;
}

}  // namespace

Result<TopicPermissions> make_topic_permissions(
    const PutTopicPermissions& command, Result<PermissionPattern> (*parse_pattern)(ByteView)) {
    const auto parse = [&](const Bytes& source) {
        return parse_pattern(replaced(
            replaced(source, "{username}", pattern_quoted(command.user)),
            "{vhost}",
            pattern_quoted(command.vhost)));
    };
    LVT_TRY_ASSIGN(auto write, parse(command.write));
    LVT_TRY_ASSIGN(auto read, parse(command.read));
    return TopicPermissions{command.write, command.read, write, read};
}

bool matches_for_client(const PermissionPattern& pattern, ByteView client_id, ByteView key) {
    constexpr ByteView kVariable = "{client_id}";
    if (pattern.source().find(kVariable) == Bytes::npos) return pattern.matches(key);
    const auto expanded =
        PermissionPattern::parse(replaced(pattern.source(), kVariable, pattern_quoted(client_id)));
    return expanded.has_value() && expanded->matches(key);
}

const User* Users::find(ByteView name) const {
    const auto found = users_.find(name);
    return found == users_.end() ? nullptr : &found->second;
}

const Rights& Users::rights_of(ByteView name) const {
    static const Rights kNone;
    const Rights* const user = find(name);
    return user ? *user : kNone;
}

Result<void> Users::apply(const PutUser& command) {
    User& user = users_[command.name];
    user.name = command.name;
    user.password_hash = command.password_hash;
    user.tags = command.tags;
    return {};
}

Result<void> Users::apply(const DeleteUser& command) {
    users_.erase(command.name);
    return {};
}

Result<void> Users::apply(const PutPermissions& command) {
    const auto user = users_.find(command.user);
    if (user == users_.end()) return {};
    LVT_TRY_ASSIGN(auto configure, PermissionPattern::parse(command.configure));
    LVT_TRY_ASSIGN(auto write, PermissionPattern::parse(command.write));
    LVT_TRY_ASSIGN(auto read, PermissionPattern::parse(command.read));
    user->second.permissions[command.vhost] = Permissions{configure, write, read};
    return {};
}

Result<void> Users::apply(const DeletePermissions& command) {
    const auto user = users_.find(command.user);
    if (user != users_.end()) user->second.permissions.erase(command.vhost);
    return {};
}

Result<void> Users::apply(const PutTopicPermissions& command) {
    const auto user = users_.find(command.user);
    if (user == users_.end()) return {};
    LVT_TRY_ASSIGN(auto permissions, make_topic_permissions(command));
    user->second.topic_permissions[command.vhost][command.exchange] = std::move(permissions);
    return {};
}

Result<void> Users::apply(const DeleteTopicPermissions& command) {
    const auto user = users_.find(command.user);
    if (user == users_.end()) return {};
    auto& by_vhost = user->second.topic_permissions;
    const auto found = by_vhost.find(command.vhost);
    if (found == by_vhost.end()) return {};
    if (!command.exchange.empty()) found->second.erase(command.exchange);
    if (command.exchange.empty() || found->second.empty()) by_vhost.erase(found);
    return {};
}

void Users::set_limits(ByteView name, const amqp::Table& limits) {
    const auto user = users_.find(name);
    if (user != users_.end()) user->second.limits = limits;
}

void Users::forget_vhost(const Bytes& name) {
    for (auto& [user_name, user] : users_) {
        user.permissions.erase(name);
        user.topic_permissions.erase(name);
    }
}

void Users::append_commands(std::vector<MetadataCommand>& out) const {
    for (const auto& [name, user] : users_) {
        out.push_back(PutUser{name, user.password_hash, user.tags});
        for (const auto& [vhost, permissions] : user.permissions) {
            out.push_back(
                PutPermissions{
                    name,
                    vhost,
                    permissions.configure.source(),
                    permissions.write.source(),
                    permissions.read.source()});
        }
        if (!user.limits.empty()) out.push_back(PutLimits{true, user.name, user.limits});
        for (const auto& [vhost, exchanges] : user.topic_permissions) {
            for (const auto& [exchange, permissions] : exchanges) {
                out.push_back(
                    PutTopicPermissions{
                        user.name,
                        vhost,
                        exchange,
                        permissions.write_source,
                        permissions.read_source});
            }
        }
    }
}

}  // namespace lvt::broker
