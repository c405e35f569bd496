// Sets and shows the parameters of shovels and federation. Their URIs hold passwords, which only
// an export of the definitions reveals.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "broker/core/topology/vhost_parameter.h"

#include <boost/json/value.hpp>

#include <string>
#include <vector>

namespace lvt::broker {

class Topology;

struct LinkParameterChange {
    /// They store the parameter, and let it take effect.
    std::vector<MetadataCommand> commands;
    /// Says what is wrong with the value, if anything.
    std::string fault;
    /// Says why a value that RabbitMQ accepts cannot run here, if it cannot.
    std::string unsupported;
    /// The user needs access to these virtual hosts.
    std::vector<Bytes> local_vhosts;
};

/// Returns nothing if the parameter is of another component. With a `topology`, a URI that is
/// written back as it was shown keeps its password.
[[nodiscard]] std::optional<LinkParameterChange> change_link_parameter(
    const VhostParameter& parameter, const boost::json::value& value, const Topology* topology);

/// Parses a stored value, and hides its passwords.
[[nodiscard]] boost::json::value shown_parameter(ByteView stored);

}  // namespace lvt::broker
