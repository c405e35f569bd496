#include "broker/core/definitions/cluster_state.h"

#include "broker/core/context/message_clock.h"
#include "broker/core/topology/queue_parameter.h"
#include "protocol/base/byte_writer.h"

#include <fmt/format.h>

#include <set>

namespace lvt::broker {

namespace {

// Frozen:
//   u8 format version (1) | { u32 length, command } *
constexpr std::uint8_t kStateFormat = 1;

/// The name of what a command puts, without what it says of it; empty: it is never taken away.
struct KeyOf {
    Bytes operator()(const PutVhost& c) const { return key("vhost", {c.name}); }
    Bytes operator()(const PutUser& c) const { return key("user", {c.name}); }
    Bytes operator()(const PutPermissions& c) const { return key("may", {c.user, c.vhost}); }
    Bytes operator()(const PutTopicPermissions& c) const {
        return key("topic", {c.user, c.vhost, c.exchange});
    }
    Bytes operator()(const PutPolicy& c) const {
        return key(c.of_operator ? "operator" : "policy", {c.vhost, c.name});
    }
    Bytes operator()(const PutLimits& c) const {
        return key(c.of_user ? "user-limits" : "vhost-limits", {c.name});
    }
    Bytes operator()(const PutGlobalParameter& c) const { return key("global", {c.name}); }
    /// These cannot be changed: what is not the same is another one.
    Bytes operator()(const PutExchange& c) const { return encode_metadata(c); }
    Bytes operator()(const PutQueue& c) const {
        return key("queue", {c.vhost, c.name, std::to_string(c.uid.value())});
    }
    Bytes operator()(const PutDelayQueue& c) const { return encode_metadata(c); }
    Bytes operator()(const PutBinding& c) const { return encode_metadata(c); }
    template <class Other>
    Bytes operator()(const Other&) const {
        return {};
    }

private:
    static Bytes key(ByteView kind, std::initializer_list<Bytes> parts) {
        Bytes out(kind);
        ByteWriter writer(out);
        for (const Bytes& part : parts) writer.long_string(part);
        return out;
    }
};

/// What takes away what a command has put.
struct Inverse {
    using Answer = std::optional<MetadataCommand>;
    Answer operator()(const PutVhost& c) const { return DeleteVhost{c.name}; }
    Answer operator()(const PutUser& c) const { return DeleteUser{c.name}; }
    Answer operator()(const PutPermissions& c) const { return DeletePermissions{c.user, c.vhost}; }
    Answer operator()(const PutTopicPermissions& c) const {
        return DeleteTopicPermissions{c.user, c.vhost, c.exchange};
    }
    Answer operator()(const PutPolicy& c) const {
        return DeletePolicy{c.vhost, c.name, c.of_operator};
    }
    Answer operator()(const PutLimits& c) const { return PutLimits{c.of_user, c.name, {}}; }
    Answer operator()(const PutGlobalParameter& c) const { return DeleteGlobalParameter{c.name}; }
    Answer operator()(const PutExchange& c) const { return DeleteExchange{c.vhost, c.name}; }
    /// A replicated delay queue only goes with its exchange, which may have been declared again.
    Answer operator()(const PutDelayQueue& c) const { return DeleteExchange{c.vhost, c.exchange}; }
    Answer operator()(const PutQueue& c) const { return DeleteQueue{c.vhost, c.name, c.uid}; }
    Answer operator()(const PutBinding& c) const {
        return DeleteBinding{
            c.vhost, c.source, c.to_queue, c.destination, c.routing_key, c.arguments};
    }
    template <class Other>
    Answer operator()(const Other&) const {
        return {};
    }
};

}  // namespace

bool is_node_local(const MetadataCommand& command, const Topology& topology) {
    if (const auto* const parameter = std::get_if<PutGlobalParameter>(&command)) {
        if (parameter->name == kClockParameter) return true;
        const auto of_queue = read_queue_parameter_name(parameter->name);
        const QueueEntry* const queue = of_queue ? topology.find_entry(of_queue->queue) : nullptr;
        return of_queue && !(queue && queue->replicated);
    }
    const auto* const applied = std::get_if<NoteApplied>(&command);
    if (applied && applied->is_of_shard()) return true;
    const auto* const delays = std::get_if<PutDelayQueue>(&command);
    return delays && delays->home == cluster::NodeId{};
}

Bytes encode_cluster_state(const Topology& topology) {
    Bytes out;
    ByteWriter writer(out);
    writer.u8(kStateFormat);
    for (const MetadataCommand& command : topology.cluster_commands()) {
        if (!is_node_local(command, topology)) writer.long_string(encode_metadata(command));
    }
    return out;
}

Result<std::vector<MetadataCommand>> commands_towards(ByteView state, const Topology& topology) {
    ByteReader in(state);
    const std::uint8_t format = in.u8();
    if (!in.ok() || format != kStateFormat)
        return Error{ErrorKind::unsupported, fmt::format("cluster state of version {}", format)};
    LVT_TRY_ASSIGN(auto wanted, read_commands(in, "cluster state"));
    std::set<Bytes> keys;
    for (const MetadataCommand& command : wanted) {
        if (Bytes key = std::visit(KeyOf{}, command); !key.empty()) keys.insert(std::move(key));
    }
    std::vector<MetadataCommand> out;
    const std::vector<MetadataCommand> had = topology.cluster_commands();
    // What stands in something goes before it.
    for (auto command = had.rbegin(); command != had.rend(); ++command) {
        if (is_node_local(*command, topology)) continue;
        const Bytes key = std::visit(KeyOf{}, *command);
        if (key.empty() || keys.contains(key)) continue;
        if (auto inverse = std::visit(Inverse{}, *command)) out.push_back(std::move(*inverse));
    }
    std::ranges::move(wanted, std::back_inserter(out));
    // The log's marks are for the end, when all of it is there.
    std::stable_partition(out.begin(), out.end(), [](const MetadataCommand& command) {
        return !std::holds_alternative<NoteApplied>(command);
    });
    return out;
}

}  // namespace lvt::broker
