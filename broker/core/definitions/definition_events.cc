#include "broker/core/definitions/definition_events.h"

#include "broker/core/topology/queue_arguments.h"
#include "broker/core/topology/vhost_parameter.h"

#include <set>

namespace lvt::broker {

namespace {

class DefinitionEvents {
public:
    DefinitionEvents(EventLog& log, const Topology& topology) : log_(log), topology_(topology) {}

    void operator()(const PutVhost& c) {
        if (!topology_.find_vhost(c.name)) named("vhost.created", c.name);
    }
    void operator()(const DeleteVhost& c) { named("vhost.deleted", c.name); }
    void operator()(const PutUser& c) {
        const User* const user = topology_.find_user(c.name);
        if (!user) named("user.created", c.name);
        if (user && user->password_hash != c.password_hash)
            named(
                c.password_hash.empty() ? "user.password.cleared" : "user.password.changed",
                c.name);
        if (user ? user->tags == c.tags : c.tags.empty()) return;
        Bytes tags;
        for (const Bytes& tag : c.tags) amqp::append_value(tags, {'S', tag});
        named("user.tags.set", c.name).add_value("tags", {'A', tags});
    }
    void operator()(const DeleteUser& c) {
        if (topology_.find_user(c.name)) named("user.deleted", c.name);
    }
    void operator()(const PutPermissions& c) {
        of_user("permission.created", c)
            .add_string("configure", c.configure)
            .add_string("write", c.write)
            .add_string("read", c.read);
    }
    void operator()(const DeletePermissions& c) { of_user("permission.deleted", c); }
    void operator()(const PutTopicPermissions& c) {
        of_user("topic.permission.created", c)
            .add_string("exchange", c.exchange)
            .add_string("write", c.write)
            .add_string("read", c.read);
    }
    void operator()(const DeleteTopicPermissions& c) {
        of_user("topic.permission.deleted", c).add_string("exchange", c.exchange);
    }
    void operator()(const PutLimits& c) {
        if (c.of_user) return;
        named(c.limits.empty() ? "vhost.limits.cleared" : "vhost.limits.set", c.name)
            .add_table("limits", c.limits);
    }
    void operator()(const PutPolicy& c) {
        in_vhost("policy.set", c)
            .add_string("pattern", c.pattern)
            .add_table("definition", c.definition)
            .add_long("priority", c.priority)
            .add_string("apply-to", c.apply_to);
    }
    void operator()(const DeletePolicy& c) {
        const VhostDefinitions& all = topology_.definitions(c.vhost);
        if ((c.of_operator ? all.operator_policies : all.policies).contains(c.name))
            in_vhost("policy.cleared", c);
    }
    void operator()(const PutGlobalParameter& c) { parameter("parameter.set", c.name); }
    void operator()(const DeleteGlobalParameter& c) {
        if (topology_.global_parameters().contains(c.name)) parameter("parameter.cleared", c.name);
    }
    void operator()(const PutExchange& c) {
        if (find_exchange(c.vhost, c.name)) return;
        in_vhost("exchange.created", c)
            .add_string("type", c.type)
            .add_bool("durable", c.durable)
            .add_bool("auto_delete", c.auto_delete)
            .add_bool("internal", c.internal)
            .add_table("arguments", c.arguments);
    }
    void operator()(const DeleteExchange& c) {
        const Exchange* const exchange = find_exchange(c.vhost, c.name);
        if (!exchange) return;
        for (const auto& [key, destination] : exchange->bindings())
            binding("binding.deleted", c.vhost, c.name, key);
        unbind_destination(c.vhost, exchange->bound_from, false, c.name);
        in_vhost("exchange.deleted", c);
    }
    void operator()(const PutQueue& c) {
        if (find_queue(c.vhost, c.name)) return;
        in_vhost("queue.created", c)
            .add_string("type", type_name(declared_type(c.arguments)))
            .add_bool("durable", c.durable)
            .add_bool("auto_delete", c.auto_delete)
            .add_bool("exclusive", c.exclusive)
            .add_table("arguments", c.arguments);
    }
    void operator()(const DeleteQueue& c) {
        const QueueEntry* const queue = find_queue(c.vhost, c.name);
        if (!queue) return;
        unbind_destination(c.vhost, queue->bound_from, true, c.name);
        in_vhost("queue.deleted", c).add_string("type", type_name(queue->settings.type));
    }
    void operator()(const PutBinding& c) { change_binding(c, true); }
    void operator()(const DeleteBinding& c) { change_binding(c, false); }
    template <class Other>
    void operator()(const Other&) {}

private:
    static ByteView type_name(QueueType type) {
        if (type == QueueType::stream) return "rabbit_stream_queue";
        return type == QueueType::quorum ? "rabbit_quorum_queue" : "rabbit_classic_queue";
    }
    const Exchange* find_exchange(ByteView vhost, ByteView name) const {
        const VirtualHost* const host = topology_.find_vhost(vhost);
        return host ? host->find_exchange(name) : nullptr;
    }
    const QueueEntry* find_queue(ByteView vhost, ByteView name) const {
        const VirtualHost* const host = topology_.find_vhost(vhost);
        return host ? host->find_queue(name) : nullptr;
    }
    amqp::Table& named(ByteView key, ByteView name) {
        return log_.add(key).add_string("name", name);
    }
    template <class Command>
    amqp::Table& in_vhost(ByteView key, const Command& c) {
        return named(key, c.name).add_string("vhost", c.vhost);
    }
    template <class Command>
    amqp::Table& of_user(ByteView key, const Command& c) {
        return log_.add(key).add_string("user", c.user).add_string("vhost", c.vhost);
    }
    void parameter(ByteView key, ByteView name) {
        if (const auto of_vhost = vhost_parameter(name))
            in_vhost(key, *of_vhost).add_string("component", of_vhost->component);
        else if (!name.starts_with('\0'))
            named(key, name).add_string("component", "global");
    }
    void binding(ByteView key, ByteView vhost, ByteView source, const BindingKey& binding) {
        log_.add(key)
            .add_string("vhost", vhost)
            .add_string("source_name", source)
            .add_string("source_kind", "exchange")
            .add_string("destination_name", binding.destination)
            .add_string("destination_kind", binding.to_queue ? "queue" : "exchange")
            .add_string("routing_key", binding.routing_key)
            .add_value("arguments", {'F', binding.arguments});
    }
    template <class Command>
    void change_binding(const Command& c, bool binds) {
        const BindingKey key{c.to_queue, c.destination, c.routing_key, Bytes(c.arguments.bytes())};
        const Exchange* const source = find_exchange(c.vhost, c.source);
        if (source && source->bindings().contains(key) != binds)
            binding(binds ? "binding.created" : "binding.deleted", c.vhost, c.source, key);
    }
    void unbind_destination(
        ByteView vhost, const std::vector<Exchange*>& sources, bool to_queue, const Bytes& name) {
        std::set<const Exchange*> seen;
        for (const Exchange* const source : sources) {
            if (!seen.insert(source).second) continue;
            const auto& all = source->bindings();
            for (auto at = all.lower_bound({to_queue, name, {}, {}});
                 at != all.end() && at->first.to_queue == to_queue && at->first.destination == name;
                 ++at)
                binding("binding.deleted", vhost, source->name(), at->first);
        }
    }

    EventLog& log_;
    const Topology& topology_;
};

}  // namespace

void log_definition_events(
    EventLog& log, const Topology& topology, const MetadataCommand& command) {
    if (log.is_wanted()) std::visit(DefinitionEvents(log, topology), command);
}

}  // namespace lvt::broker
