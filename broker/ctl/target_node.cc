#include "broker/ctl/target_node.h"

#include "broker/config/load/load_config.h"
#include "broker/ctl/ctl_output.h"
#include "broker/ctl/verb.h"
#include "cluster/outbound/address.h"
#include "protocol/base/text.h"

#include <boost/json/array.hpp>
#include <fmt/format.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>

namespace lvt::broker {
namespace {

/// A node's name leaves out this cluster port.
constexpr std::string_view kUnnamedPort = "25672";

/// The parts of "rabbit@host" or "rabbit@host:25673".
struct NodeName {
    explicit NodeName(const std::string& name)
        : prefix(name.substr(0, name.find('@'))),
          host(lower_case(name.substr(name.find('@') + 1))) {
        // A host with several colons is an IPv6 address.
        if (std::ranges::count(host, ':') != 1) return;
        port = host.substr(host.find(':') + 1);
        host.resize(host.find(':'));
    }

    std::string_view effective_port() const { return port.empty() ? kUnnamedPort : port; }

    std::string prefix;
    std::string host;
    std::string port;
};

/// A short name matches a full one, but "mq.staging" does not match "mq" or "mq.production".
bool abbreviates(const std::string& given, const std::string& host) {
    return given == host || (given.find('.') == std::string::npos && host.starts_with(given + "."));
}

bool is_interface_address(const std::string& host) {
    ifaddrs* all = nullptr;
    if (::getifaddrs(&all) != 0) return false;
    bool found = false;
    for (const ifaddrs* one = all; one && !found; one = one->ifa_next)
        found = one->ifa_addr && !host.empty() && host == address_text(*one->ifa_addr);
    ::freeifaddrs(all);
    return found;
}

/// Only the machine's own name is ever resolved, so an unknown host fails without a DNS timeout.
bool is_this_machine(const std::string& host) {
    if (host == "localhost" || is_interface_address(host)) return true;
    std::array<char, NI_MAXHOST> buffer{};
    if (::gethostname(buffer.data(), buffer.size() - 1) != 0) return false;
    const std::string own = lower_case(buffer.data());
    if (abbreviates(host, own)) return true;
    if (host.starts_with(own + ".") && host == lower_case(canonical_host_name(own))) return true;
    // $HOSTNAME overrides the machine's name, and completes a -n without a host.
    return host == lower_case(process_sources({}).machine.host_name);
}

/// Ranks how well `given` matches a node; 0 means not at all. `both_local`: the node runs on this
/// machine, and the given host is a name of this machine.
int match_rank(const NodeName& given, const NodeName& node, bool both_local) {
    const bool same_host = abbreviates(given.host, node.host);
    const bool same_port = given.effective_port() == node.effective_port();
    if ((!same_host && !both_local) || (!given.port.empty() && !same_port)) return 0;
    return 1 + (given.prefix == node.prefix ? 4 : 0) + (same_host ? 2 : 0) + (same_port ? 1 : 0);
}

std::string target_error(
    const CtlOptions& options, const std::string& answering, const std::string& reason) {
    return fmt::format(
        "Error: unable to perform an operation on node '{}'. Please see diagnostics information "
        "and suggestions below.\n\n"
        " * {}\n"
        " * the broker with the data directory {} is '{}', and nothing was done to it\n"
        " * run the command on the other node's machine, and select its data with --data-dir\n",
        options.node,
        reason,
        options.data_dir.string(),
        answering);
}

}  // namespace

std::optional<std::string> wrong_target(
    const CtlOptions& options, const std::string& answering, const ControlClient& client) {
    if (!options.node_given || options.node == answering) return std::nullopt;
    const NodeName given(options.node);
    const NodeName self(answering);
    const bool local = is_this_machine(given.host);
    int best_rank = match_rank(given, self, local);
    if (best_rank == 0)
        return target_error(options, answering, "this tool reaches only the local broker");
    const auto cluster = client.ask("GET /ctl/cluster", {}, kDefaultTimeout);
    if (cluster.has_error()) return target_error(options, answering, cluster.error().message);
    std::string best = answering;
    for (const boost::json::value& member : cluster->at("disk_nodes").as_array()) {
        const NodeName other(cell_text(member));
        const bool both_local = local && (other.host == self.host || is_this_machine(other.host));
        const int rank = match_rank(given, other, both_local);
        if (rank <= best_rank) continue;
        best = cell_text(member);
        best_rank = rank;
    }
    if (best == answering) return std::nullopt;
    return target_error(
        options, answering, fmt::format("the name means the cluster member '{}'", best));
}

}  // namespace lvt::broker
