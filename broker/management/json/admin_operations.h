// The administrative operations that `leveret ctl`, the HTTP API and imports share: users,
// permissions, policies, limits, parameters and virtual hosts. They turn input into commands for
// the core, or the topology into rows. A check belongs here or in the core, and not in a caller,
// which only chooses the words of its errors.
#pragma once

#include "broker/core/topology/topology.h"
#include "broker/core/topology/vhost_parameter.h"

#include <boost/json/object.hpp>

#include <optional>
#include <vector>

namespace lvt::broker {

/// An empty hash disables logins with a password. An empty `algorithm` stands for any.
[[nodiscard]] bool is_storable_hash(ByteView hash, ByteView algorithm);
/// Reads a list of strings, or a string with commas. Removes `blanks` around each tag.
[[nodiscard]] std::vector<Bytes> parse_tags(const boost::json::value& value, ByteView blanks = {});

/// Returns the present description of a virtual host, to which the caller applies its changes.
[[nodiscard]] DescribeVhost current_description(const Topology& topology, const Bytes& vhost);
/// Accepts "undefined", which listings report for a virtual host without a default type.
void set_default_queue_type(DescribeVhost& about, ByteView type);
[[nodiscard]] amqp::Table limits_without(const amqp::Table& limits, ByteView name);

[[nodiscard]] Result<PutGlobalParameter> make_global_parameter(
    Bytes name, const boost::json::value& value);
// These return nothing if no user's parameter can have the name.
[[nodiscard]] std::optional<MetadataCommand> global_parameter_deletion(Bytes name);
[[nodiscard]] std::optional<MetadataCommand> parameter_deletion(const VhostParameter& parameter);

using JsonRows = std::vector<boost::json::object>;
/// Without a value, it matches all names.
using NameFilter = std::optional<ByteView>;
[[nodiscard]] JsonRows permission_rows(const Topology& topology, NameFilter user, NameFilter vhost);
[[nodiscard]] JsonRows topic_permission_rows(
    const Topology& topology, NameFilter user, NameFilter vhost);
/// Returns the fields of a policy without its name and virtual host.
[[nodiscard]] boost::json::object policy_value(const Policy& policy);
[[nodiscard]] boost::json::object policy_row(ByteView vhost, ByteView name, const Policy& policy);
[[nodiscard]] JsonRows policy_rows(const Topology& topology, ByteView vhost, bool of_operator);

}  // namespace lvt::broker
