// These parts of Topology list the commands that would build it anew.
#include "broker/core/topology/topology.h"

namespace lvt::broker {

std::vector<MetadataCommand> Topology::cluster_commands() const {
    std::vector<MetadataCommand> out = commands(true);
    if (applied_.seeded) out.push_back(BeginSeed{});
    out.push_back(NoteApplied{applied_.index, {}, 0, 0, storage::QueueUid(queue_uid_max_)});
    for (const auto& [node, mark] : applied_.marks)
        out.push_back(NoteApplied{applied_.index, node, mark.starts, mark.number, {}});
    return out;
}

std::vector<MetadataCommand> Topology::commands(bool all) const {
    std::vector<MetadataCommand> out;
    if (all && feature_level_ > FeatureLevel::v0_2)
        out.emplace_back(RaiseFeatureLevel{feature_level_});
    if (all && !shards_.empty()) {
        FoundShards found;
        std::vector<ChangeShard> changes;
        for (const auto& [id, shard] : shards_) {
            found.shards.push_back({id, {}});
            std::vector<cluster::NodeId>& founders = found.shards.back().members;
            for (const ShardPlace::Member& member : shard.members) {
                if (member.founder) founders.push_back(member.id);
                if (!member.founder || member.part != ShardPart::keeps)
                    changes.push_back({id, member.id, member.part});
            }
        }
        out.emplace_back(std::move(found));
        for (ChangeShard& change : changes) out.emplace_back(change);
    }
    for (const auto& [vhost_name, vhost] : vhosts_) {
        out.push_back(PutVhost{vhost_name});
        append_definitions(vhost_name, out);
        for (const auto& [name, exchange] : vhost->exchanges()) {
            if (exchange->predeclared || !(exchange->durable || all)) continue;
            out.push_back(
                PutExchange{
                    vhost_name,
                    name,
                    exchange->type_name(),
                    exchange->durable,
                    exchange->auto_delete,
                    exchange->internal,
                    exchange->arguments});
            for (const auto& queue : exchange->delay_queues)
                out.push_back(PutDelayQueue{vhost_name, name, queue->uid, queue->home});
        }
        for (const auto& [name, queue] : vhost->queues()) {
            if (!queue->persistent && !all) continue;
            out.push_back(definition_of(*queue));
        }
        for (const auto& [name, exchange] : vhost->exchanges()) {
            for (const auto& [key, destination] : exchange->bindings()) {
                if (!all && !binding_is_durable(*exchange, destination)) continue;
                out.push_back(
                    PutBinding{
                        vhost_name,
                        name,
                        key.to_queue,
                        key.destination,
                        key.routing_key,
                        *amqp::Table::decode(key.arguments)});
            }
        }
    }
    users_.append_commands(out);
    for (const auto& [name, value] : global_parameters_)
        out.push_back(PutGlobalParameter{name, value});
    return out;
}

}  // namespace lvt::broker
