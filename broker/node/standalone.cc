#include "broker/node/standalone.h"

#include "broker/config/host/data_dir.h"
#include "broker/core/commit/recovery.h"
#include "broker/core/definitions/definition_check.h"
#include "broker/core/definitions/proposals.h"
#include "broker/core/topology/queue_parameter.h"
#include "broker/node/cluster_recovery.h"
#include "broker/node/durable_storage.h"
#include "broker/node/set_aside.h"
#include "broker/node/store_salvage.h"
#include "cluster/node/membership.h"
#include "cluster/node/state_file.h"
#include "storage/posix_fs.h"
#include "storage/store/store_copy.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

/// A change of definitions is confirmed when the metadata log has it, and enters the journal as a
/// commit later. UnappliedDefinitions builds the commit that a crash in between has prevented.
class UnappliedDefinitions {
public:
    UnappliedDefinitions(cluster::NodeId node, storage::Lsn copied, LogSink& log)
        : recovery_(topology_, commits_, log) {
        topology_.set_node(node);
        recovery_.set_copied(copied);
    }

    storage::RecoveryVisitor& visitor() { return recovery_; }

    /// Returns true if the definitions name another node, which the node's state may have missed.
    bool names_other_node() const {
        bool found = std::ranges::any_of(topology_.applied().marks, [&](const auto& mark) {
            return mark.second.starts != 0 && mark.first != topology_.node();
        });
        for (const auto& [id, shard] : topology_.shards()) found |= shard.members.size() > 1;
        return found;
    }

    /// Returns no commit if all changes are applied.
    Result<std::vector<Bytes>> take_commits() {
        std::optional<cluster::LogStore> log = recovery_.take_group_log();
        if (!log) return std::vector<Bytes>();
        LVT_TRY(log->finish_replay());
        const std::uint64_t version = commits_.metadata_version();
        for (cluster::LogIndex index{topology_.applied().index + 1}; index <= log->last();
             index = next(index)) {
            if (!log->has(index) || log->at(index).type != cluster::EntryType::command) continue;
            if (const auto proposal = cluster::Membership::proposal_of(log->at(index).data))
                LVT_TRY(apply_entry(index, *proposal));
        }
        if (commits_.metadata_version() == version) return std::vector<Bytes>();
        return std::vector{record_.take()};
    }

private:
    Result<void> apply_entry(cluster::LogIndex index, const cluster::ProposedCommand& proposal) {
        const auto& marks = topology_.applied().marks;
        const auto mark = marks.find(proposal.origin);
        if (mark != marks.end() && std::pair(proposal.starts, proposal.number) <=
                                       std::pair(mark->second.starts, mark->second.number))
            return {};
        LVT_TRY_ASSIGN(ChangeDefinitions request, decode_proposal(proposal.command));
        for (MetadataCommand& command : request.commands) {
            const bool seeds_again =
                std::holds_alternative<BeginSeed>(command) && topology_.applied().seeded;
            if (seeds_again || refuse(topology_, command, request.require)) break;
            if (complete(command)) LVT_TRY(write(command));
        }
        return write(
            NoteApplied{index.value(), proposal.origin, proposal.starts, proposal.number, {}});
    }

    /// Gives a new queue its uid. Returns false for other commands that lack one: the start creates
    /// a missing delay queue, and a queue needs no record of who declared it.
    bool complete(MetadataCommand& command) const {
        if (auto* const queue = std::get_if<PutQueue>(&command); queue && queue->uid.value() == 0)
            queue->uid = topology_.next_queue_uid();
        if (const auto* const delays = std::get_if<PutDelayQueue>(&command))
            return delays->uid.value() != 0;
        const auto* const put = std::get_if<PutGlobalParameter>(&command);
        const auto of_queue = put != nullptr ? read_queue_parameter_name(put->name) : std::nullopt;
        return !of_queue || of_queue->queue.value() != 0;
    }

    Result<void> write(const MetadataCommand& command) {
        LVT_TRY(topology_.apply(command));
        commits_.set_metadata_version(commits_.metadata_version() + 1);
        record_.metadata(commits_.metadata_version(), encode_metadata(command));
        return {};
    }

    Topology topology_;
    CommitBuilder commits_{true};
    Recovery recovery_;
    storage::RecordWriter record_;
};

bool is_on_loopback(const ListenAddress& address) {
    return address.host.starts_with("127.") || address.host == "::1" || address.host == "localhost";
}

bool listens_only_on_loopback(const Config& config) {
    bool is_exposed = false;
    for_each_http_ports(config, [&](const std::string&, const HttpPorts& ports) {
        for (const auto& address : {ports.listener, ports.tls_listener})
            is_exposed = is_exposed || (address && !is_on_loopback(*address));
    });
    if (is_exposed) return false;
    return std::ranges::all_of(config.listeners, is_on_loopback) &&
           std::ranges::all_of(config.tls_listeners, is_on_loopback);
}

/// A node whose state is damaged or set aside may have peers.
bool may_have_peers(const std::filesystem::path& data_dir) {
    storage::PosixFs files;
    const auto state = cluster::StateFile(files, data_dir / "cluster").load();
    if (state.has_error()) return true;
    if (*state && (*state)->cluster) return !is_only_member(**state);
    const auto set_aside = list_set_aside(data_dir);
    return set_aside.has_error() || !set_aside->empty();
}

}  // namespace

bool is_only_member(const cluster::NodeState& state) {
    const auto is_self = [&](const cluster::Peer& peer) { return peer.id == state.id; };
    return state.cluster && !state.removed &&
           std::ranges::all_of(state.cluster->founders, is_self) &&
           std::ranges::all_of(state.book, is_self);
}

Result<void> become_standalone(
    const std::filesystem::path& data_dir, const storage::StoreOptions& options, LogSink& log) {
    if (data_dir.empty() || !belongs_to_cluster(data_dir)) return {};
    storage::PosixFs files;
    const auto state = cluster::StateFile(files, data_dir / "cluster").load();
    if (state.has_error() || !*state || !is_only_member(**state)) return {};
    const cluster::NodeId node = (*state)->id;
    LVT_TRY_ASSIGN(const auto copied, storage::StoreCopy::copied_up_to(files, data_dir));
    {
        UnappliedDefinitions unapplied(node, copied.value_or(storage::Lsn{}), log);
        const auto store = make_durable_store(options, log);
        LVT_TRY_ASSIGN(const storage::Lsn last, store->recover(unapplied.visitor()));
        if (unapplied.names_other_node()) return {};
        LVT_TRY_ASSIGN(std::vector<Bytes> commits, unapplied.take_commits());
        LVT_TRY(append_and_close(*store, last, std::move(commits), log));
    }
    LVT_TRY(dissolve_cluster(data_dir, options, log));
    log.log(
        LogLevel::warning,
        "cluster: this node was the only member of its cluster and has no peer port now, so it "
        "continues as a standalone broker with all its data");
    return {};
}

void confine_peer_port(Config& config, LogSink& log) {
    const auto listener = std::ranges::find(config.settings, "cluster.listener", &Setting::key);
    const auto advertise = std::ranges::find(config.settings, "cluster.advertise", &Setting::key);
    const bool is_advertised =
        advertise != config.settings.end() && advertise->source != "node_name";
    if (!config.cluster_listener_is_implied || listener == config.settings.end() ||
        listener->source != "default" || is_advertised || !listens_only_on_loopback(config) ||
        may_have_peers(config.data_dir))
        return;
    listener->value = fmt::format("127.0.0.1:{}", kDefaultPeerPort);
    config.cluster_formation["cluster.listener"] = listener->value;
    config.cluster_formation.erase("cluster.advertise");
    log.log(
        LogLevel::info,
        "cluster: the peer port is on loopback, like all other listeners. Set cluster.listener to "
        "form a cluster with other hosts");
}

}  // namespace lvt::broker
