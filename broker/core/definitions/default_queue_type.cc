#include "broker/core/definitions/default_queue_type.h"

#include "broker/core/topology/argument_rules.h"

namespace lvt::broker {

namespace {

constexpr ByteView kQueueTypeArgument = "x-queue-type";

/// Returns an empty string if the declaration is to stay without the argument.
ByteView default_type_of(
    const amqp::QueueDeclare& declare, ByteView vhost_default, const Topology& topology,
    ByteView configured) {
    const ByteView type = vhost_default.empty() ? configured : vhost_default;
    const bool replicable = declare.durable && !declare.exclusive && !declare.auto_delete;
    if (type == "classic" || (replicable && !type.empty())) return type;
    return topology.compatibility().adds_queue_type ? "classic" : "";
}

}  // namespace

ByteView configured_queue_type(const RabbitMqFeatures& features) {
    return features.quorum_by_default ? "quorum" : features.stream_by_default ? "stream" : "";
}

void complete_queue_type(
    amqp::QueueDeclare& declare, const VirtualHost& vhost, const Topology& topology,
    const RabbitMqFeatures& features) {
    const QueueEntry* const existing = vhost.find_queue(declare.queue);
    const bool is_quorum = existing && existing->settings.type == QueueType::quorum;
    const auto named = declare.arguments.find(kQueueTypeArgument);
    if (is_quorum && features.relaxed_redeclaration && (!named || named->string() == "classic")) {
        amqp::Table arguments;
        for (const auto& [name, value] : declare.arguments.view())
            if (name != kQueueTypeArgument) arguments.add_value(name, value);
        declare.arguments = std::move(arguments.add_string(kQueueTypeArgument, "quorum"));
        return;
    }
    if (named) return;
    // A queue may be older than the key, and its clients must keep working.
    const ByteView configured = configured_queue_type(features);
    const bool has_other_type = existing && configured != queue_type_name(existing->settings.type);
    const ByteView type = default_type_of(
        declare,
        topology.definitions(vhost.name()).default_queue_type,
        topology,
        has_other_type ? "" : configured);
    if (!type.empty()) declare.arguments.add_string(kQueueTypeArgument, type);
}

void give_default_type(
    PutQueue& queue, const Topology& topology, const RabbitMqFeatures& features) {
    amqp::QueueDeclare declare;
    declare.durable = queue.durable;
    declare.auto_delete = queue.auto_delete;
    declare.arguments = queue.arguments;
    const ByteView type = default_type_of(
        declare,
        topology.definitions(queue.vhost).default_queue_type,
        topology,
        configured_queue_type(features));
    if (type.empty()) return;
    declare.arguments.add_string(kQueueTypeArgument, type);
    if (check_queue_arguments(declare, queue.name, queue.vhost).has_value())
        queue.arguments = std::move(declare.arguments);
}

}  // namespace lvt::broker
