// The keys of the cluster itself; those of discovery know themselves (cluster/discovery/settings.h).
#include "broker/config/keys/key_rules.h"
#include "broker/config/keys/takers.h"
#include "cluster/discovery/node_name.h"

namespace lvt::broker {
namespace {

Expected take_locator(const std::string& value, std::optional<LeaderLocator>& locator) {
    std::size_t choice = 0;
    Expected expected = parse_choice(
        value, {"client-local", "balanced", "min-masters", "least-leaders", "random"}, choice);
    if (expected.empty())
        locator = choice == 0 ? LeaderLocator::client_local : LeaderLocator::balanced;
    return expected;
}

const KeyRule kClusterKeyRules[] = {
    {"cluster.listener",
     nullptr,
     [](Draft& d, const std::string& name, const std::string& value) {
         if (value == "none") {
             d.config.cluster_formation.erase("cluster.listener");
             return Expected{};
         }
         ListenAddress parsed;
         Expected expected = parse_listen_address(value, parsed);
         if (expected.empty()) d.config.cluster_formation["cluster." + name] = value;
         return expected;
     }},
    {"cluster.advertise",
     nullptr,
     [](Draft& d, const std::string& name, const std::string& value) {
         if (value.size() > kNameMax || !discovery::parse_host_port(value))
             return Expected{"HOST, HOST:PORT or [ADDRESS]:PORT"};
         d.config.cluster_formation["cluster." + name] = value;
         return Expected{};
     }},
    {"distribution.listener.interface",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_address(value, d.links_ip);
     }},
    {"cluster.tls.mode",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         static constexpr LinkTlsMode kModes[] = {
             LinkTlsMode::off, LinkTlsMode::optional, LinkTlsMode::required};
         std::size_t choice = 0;
         Expected expected = parse_choice(value, {"off", "optional", "required"}, choice);
         if (expected.empty()) d.link_tls_mode = kModes[choice];
         return expected;
     }},
    {"cluster.replicate",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         static constexpr Replicate kChoices[] = {
             Replicate::none, Replicate::quorum, Replicate::policy, Replicate::durable};
         std::size_t choice = 0;
         Expected expected = parse_choice(value, {"none", "quorum", "policy", "durable"}, choice);
         if (expected.empty()) d.config.replicate = kChoices[choice];
         return expected;
     }},
    {"queue_leader_locator",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_locator(value, d.config.leader_locator);
     }},
    {"queue_master_locator",
     nullptr,
     [](Draft& d, const std::string&, const std::string& value) {
         return take_locator(value, d.config.master_locator);
     }},
    {.pattern = "cluster.secret",
     .take =
         [](Draft& d, const std::string& name, const std::string& value) {
             return take_text(value, kNameMax, d.config.cluster_formation["cluster." + name]);
         },
     .secret = true},
};

}  // namespace

std::span<const KeyRule> cluster_key_rules() { return kClusterKeyRules; }

}  // namespace lvt::broker
