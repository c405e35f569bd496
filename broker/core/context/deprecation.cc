#include "broker/core/context/deprecation.h"

#include "protocol/base/log_text.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

namespace {

Bytes short_client_property(const SessionState& session, ByteView name) {
    constexpr std::size_t kBytesMax = 100;
    const auto value = session.client_properties.find(name);
    return Bytes(value ? value->string().value_or("").substr(0, kBytesMax) : "");
}

}  // namespace

bool use_deprecated(
    CoreContext& core, const SessionState& session, DeprecatedFeature feature, ByteView resource) {
    if (session.internal || session.owner) return true;
    auto& clients = core.deprecated_uses.clients[static_cast<std::size_t>(feature)];
    const DeprecatedUses::Client client{
        session.vhost->name(),
        session.user,
        session.peer.substr(0, session.peer.rfind(':')),
        short_client_property(session, "product")};
    if (!clients.contains(client)) {
        if (clients.size() < DeprecatedUses::kClientsMax) {
            core.log.log(
                LogLevel::info,
                "user '{}' at {} uses {}, which RabbitMQ 4.3 refuses; see `leveret ctl "
                "list_deprecated_features --used`",
                log_text(client.user),
                client.host,
                info_of(feature).name);
        } else {
            clients.erase(std::ranges::min_element(clients, {}, [](const auto& one) {
                return one.second.last_at;
            }));
        }
    }
    DeprecatedUses::Use& use = clients[client];
    ++use.count;
    use.last_at = core.now.wall;
    use.connection_name = short_client_property(session, "connection_name");
    use.resource = resource;
    return !core.options.features.denied.contains(feature);
}

amqp::AmqpError deprecated_feature_denied(DeprecatedFeature feature) {
    return {
        amqp::ReplyCode::internal_error,
        fmt::format(
            "Feature `{0}` is deprecated.\nIts use is not permitted per the configuration "
            "(overriding the default, which is permitted):\n    "
            "\"deprecated_features.permit.{0} = false\"",
            info_of(feature).name)};
}

}  // namespace lvt::broker
