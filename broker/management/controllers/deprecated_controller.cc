// The endpoints below /deprecated-features.
#include "broker/core/core.h"
#include "broker/management/api/management_api.h"
#include "broker/management/controllers/endpoints.h"
#include "broker/management/json/json_values.h"

#include <boost/json/object.hpp>

#include <string_view>
#include <utility>
#include <vector>

namespace lvt::broker {
namespace {

/// Returns a row for each feature, with the fields that RabbitMQ has.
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

/// Returns a row for each feature and each client that has used it since this node started.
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

}  // namespace

namespace json = boost::json;
using http::Verb;

namespace {

void list_deprecated_features(const CallPtr& call) {
    call->list(deprecated_feature_rows(call->api.core));
}

/// Replies with the features that have uses, each with its uses in the field `clients`.
void list_with_clients(const CallPtr& call, const std::vector<json::object>& uses) {
    std::vector<json::object> rows;
    for (json::object& feature : deprecated_feature_rows(call->api.core)) {
        json::array clients;
        for (json::object use : uses) {
            if (use["name"] != feature["name"]) continue;
            use.erase("name");
            clients.emplace_back(std::move(use));
        }
        if (clients.empty()) continue;
        feature["clients"] = std::move(clients);
        rows.push_back(std::move(feature));
    }
    call->list(std::move(rows));
}

void list_used_features(const CallPtr& call) {
    std::vector<json::object> uses =
        deprecated_use_rows(call->api.core, call->api.options.node_name);
    // As with connections, a user who does not monitor the broker sees only its own.
    std::erase_if(uses, [&](const json::object& use) {
        return !call->visitor.monitor &&
               use.at("user").as_string() != std::string_view(call->visitor.name);
    });
    if (call->for_member) return call->list(std::move(uses));
    if (!call->is_of_all()) return list_with_clients(call, uses);
    call->ask_members(
        std::nullopt, [call, uses = std::move(uses)](std::vector<MemberSaid> replies) mutable {
            for (const std::string& array : arrays_of(replies)) append_objects(uses, array);
            list_with_clients(call, uses);
        });
}

constexpr Endpoint kDeprecatedEndpoints[] = {
    {Verb::get, "/deprecated-features", Access::manager, list_deprecated_features},
    {Verb::get, "/deprecated-features/used", Access::manager, list_used_features},
};

}  // namespace

std::span<const Endpoint> deprecated_endpoints() { return kDeprecatedEndpoints; }

}  // namespace lvt::broker
