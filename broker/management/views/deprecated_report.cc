#include "broker/management/views/deprecated_report.h"

#include "broker/management/json/json_values.h"

namespace lvt::broker {

std::vector<boost::json::object> deprecated_feature_rows(const Core& core) {
    std::vector<boost::json::object> rows;
    rows.reserve(kDeprecatedFeatures.size());
    for (const DeprecatedFeatureInfo& one : kDeprecatedFeatures) {
        rows.push_back(
            {{"name", one.name},
             {"desc", one.description},
             {"deprecation_phase", "permitted_by_default"},
             {"state", core.features().denied.contains(one.feature) ? "denied" : "permitted"},
             {"provided_by", "rabbit"},
             {"doc_url", ""}});
    }
    return rows;
}

std::vector<boost::json::object> deprecated_use_rows(const Core& core, std::string_view node) {
    std::vector<boost::json::object> rows;
    for (const DeprecatedFeatureInfo& one : kDeprecatedFeatures) {
        const auto& clients = core.deprecated_uses().clients[static_cast<std::size_t>(one.feature)];
        for (const auto& [client, use] : clients) {
            rows.push_back(
                {{"name", one.name},
                 {"node", node},
                 {"vhost", json_text(client.vhost)},
                 {"user", json_text(client.user)},
                 {"peer_host", json_text(client.host)},
                 {"product", json_text(client.product)},
                 {"connection_name", json_text(use.connection_name)},
                 {"resource", json_text(use.resource)},
                 {"count", use.count},
                 {"last_used_at", use.last_at.count()}});
        }
    }
    return rows;
}

}  // namespace lvt::broker
