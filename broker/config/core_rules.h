// The settings that the core enforces as they are configured: limits, the contents of a new virtual
// host, and the headers that published messages get.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace lvt::broker {

/// An empty value means that there is no limit.
using CountLimit = std::optional<std::uint64_t>;

struct ResourceLimits {
    // These count the clients of one node.
    CountLimit connections;
    CountLimit channels;
    CountLimit consumers_per_channel;
    CountLimit publishes_per_transaction;
    /// The key is ProtocolTraits::family.
    std::map<std::string, CountLimit, std::less<>> connections_of_protocol;
    // These count the objects of the whole cluster.
    CountLimit vhosts;
    CountLimit queues;
    CountLimit exchanges;
    /// The key is the component of the parameters, such as "shovel".
    std::map<std::string, CountLimit, std::less<>> parameters;
    // These limit the size of a definition that is being set.
    CountLimit policy_name_bytes;
    CountLimit policy_definition_bytes;
    CountLimit global_name_bytes;
    CountLimit global_value_bytes;
    // Clients may declare new objects of these types.
    bool classic_queues = true;
    bool quorum_queues = true;
    bool streams = true;
    bool local_random_exchanges = true;
};

/// The limits, operator policies and users that a virtual host gets when it is created. Each entry
/// applies if its `vhost_pattern`, a regular expression, matches a part of the host's name.
struct VhostDefaults {
    using Numbers = std::map<std::string, std::int64_t>;

    struct Limits {
        std::string vhost_pattern = ".*";
        /// The keys are "max-connections" and "max-queues".
        Numbers values;
    };
    struct Policy {
        std::string vhost_pattern = ".*";
        std::string queue_pattern = ".*";
        std::string apply_to = "all";
        Numbers definition;
    };
    struct User {
        std::string vhost_pattern = ".*";
        /// A user with an empty password cannot log in with one.
        std::string password;
        std::vector<std::string> tags;
        std::string configure = ".*";
        std::string write = ".*";
        std::string read = ".*";
    };

    /// Only the first match counts, in the order of the names.
    std::map<std::string, Limits> limits;
    std::map<std::string, Policy> policies;
    std::map<std::string, User> users;
};

/// What the broker adds to every published message (message_interceptors.incoming.*).
struct MessageStamps {
    enum class Mode : std::uint8_t { off, if_absent, overwrite };

    /// It sets the `timestamp` property and the header `timestamp_in_ms`.
    Mode timestamp = Mode::off;
    /// It sets the header `x-routed-by` to the name of the node.
    Mode routing_node = Mode::off;

    bool any() const { return timestamp != Mode::off || routing_node != Mode::off; }
};

/// The order is that of the table in broker/auth/password_hash.cc.
enum class PasswordHashing : std::uint8_t { sha256, sha512, md5, pbkdf2_sha256 };

struct CoreRules {
    std::string node_name;
    ResourceLimits limits;
    VhostDefaults vhost_defaults;
    MessageStamps stamps;
    /// New passwords are stored with this algorithm.
    PasswordHashing password_hashing = PasswordHashing::sha256;
};

}  // namespace lvt::broker
