// The listings of definitions. `leveret ctl` and the HTTP API only filter and format these rows.
#pragma once

#include "broker/management/json/admin_operations.h"

#include <string_view>

namespace lvt::broker {

class Core;

[[nodiscard]] boost::json::object vhost_row(const Core& core, const VirtualHost& vhost);
// These two leave out those without limits. A row has the limits in the field `value`.
[[nodiscard]] JsonRows user_limit_rows(const Topology& topology, NameFilter user);
[[nodiscard]] JsonRows vhost_limit_rows(const Topology& topology, const std::vector<Bytes>& vhosts);

/// Lists the parameters of these virtual hosts, including their limits and operator policies. Only
/// with `has_secrets` do the rows have access keys, and the passwords of links.
[[nodiscard]] JsonRows parameter_rows(
    const Topology& topology, const std::vector<Bytes>& vhosts, bool has_secrets);
/// The first row has the cluster's name, which is `configured_name` unless a user has set one.
[[nodiscard]] JsonRows global_parameter_rows(
    const Topology& topology, std::string_view configured_name);
[[nodiscard]] JsonRows feature_flag_rows(std::string_view version);

}  // namespace lvt::broker
