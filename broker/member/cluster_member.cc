#include "broker/member/cluster_member.h"

#include "broker/config/host/data_dir.h"
#include "broker/core/context/message_clock.h"
#include "broker/core/definitions/service_list.h"
#include "broker/core/topology/topology.h"
#include "broker/management/views/quorum_critical.h"
#include "broker/node/set_aside.h"
#include "broker/node/standalone.h"
#include "cluster/node/lineage.h"
#include "cluster/node/peer.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <ranges>
#include <set>
#include <utility>

namespace lvt::broker {
namespace {

constexpr Milliseconds kSkewCheckInterval{2000};
/// A reading is up to three seconds old when it is compared.
constexpr Milliseconds kSkewTolerance{5000};
/// A single reading can be late because a node or a link stalled.
constexpr int kSkewedReadingsToWarn = 3;

}  // namespace

SkewWatch::SkewWatch(
    EventLoop& loop, const Clock& clock, LogSink& log, std::function<Readings()> read)
    : clock_(clock), log_(log), read_(std::move(read)), timer_(loop, [this] { check(); }) {
    loop.post([this] { check(); });
}

void SkewWatch::check() {
    const Time now = clock_.now();
    const Readings readings = read_();
    std::erase_if(members_, [&](const auto& member) { return !readings.contains(member.first); });
    for (const auto& [name, reading] : readings) {
        Member& member = members_[name];
        // A reading that repeats says nothing about the member's clock.
        if (std::exchange(member.reading, reading) != reading)
            compare(name, member, reading - now.wall);
    }
    timer_.arm_at_latest(now.monotonic + kSkewCheckInterval, now.monotonic);
}

void SkewWatch::compare(const std::string& name, Member& member, Milliseconds skew) {
    if (std::chrono::abs(skew) <= kSkewTolerance) {
        if (std::exchange(member.skewed, 0) == kSkewedReadingsToWarn)
            log_.log(LogLevel::info, "cluster: the clock of {} agrees with this node's", name);
    } else if (member.skewed < kSkewedReadingsToWarn && ++member.skewed == kSkewedReadingsToWarn) {
        log_.log(
            LogLevel::warning,
            "cluster: the clock of {} is about {} s {} this node's; after a failover, messages "
            "expire too early or too late by that much",
            name,
            std::chrono::round<std::chrono::seconds>(std::chrono::abs(skew)).count(),
            skew.count() > 0 ? "ahead of" : "behind");
    }
}

Result<std::unique_ptr<ClusterMember>> ClusterMember::bind(NodeParts& node) {
    Config& config = node.config;
    if (!wants_cluster(config)) return nullptr;
    confine_peer_port(config, node.log);
    auto server =
        ClusterServer::open(config, node.thread->loop(), node.clock, node.log, node.options.memory);
    if (server.has_value()) return std::make_unique<ClusterMember>(node, std::move(*server));
    // Several brokers with a cookie may share a machine, and only one of them gets the port.
    const bool optional = config.cluster_listener_is_implied &&
                          !belongs_to_cluster(config.data_dir) &&
                          server.error().message.starts_with("cluster.listener: ");
    if (!optional) return std::move(server).error();
    node.log.log(LogLevel::warning, "{}; the node stays standalone", server.error().message);
    config.cluster_formation.erase("cluster.listener");
    return nullptr;
}

ClusterMember::ClusterMember(NodeParts& node, std::unique_ptr<ClusterServer> server)
    : node_(node),
      server_(std::move(server)),
      founding_(node.config, core_, thread_, *server_, node.random, node.clock, node.log) {
    // The name includes the peer port unless that is the default one.
    node.config.node_name = server_->status().self;
}

Result<void> ClusterMember::recover() {
    self_ = server_->node();
    node_.budgets.store.is_replica = true;
    core_.set_node(self_);
    LVT_TRY_ASSIGN(const storage::Lsn recovered, node_.recover());
    if (!core_.topology().vhosts().empty() && !server_->may_hold_definitions())
        return Error{
            ErrorKind::invalid,
            "cluster.listener: this node has definitions of its own, and only a blank one can join "
            "others (without a peer discovery backend it founds a cluster that others can join)"};
    LVT_TRY(server_->restore(core_.take_group_log(), core_.topology().applied().index));
    guard_ = std::make_unique<ReplicaGuard>(self_.id, self_.starts, recovered.value());
    core_.hold_message_clock();
    core_.hold_shards();
    lease_ = std::make_unique<LeaseRenewal>(core_, thread_, *server_, node_.clock);
    thread_.authenticator().has_current_users = [&core = core_, &clock = node_.clock] {
        return core.is_serving(clock.now());
    };
    storage::StoreEvents events = thread_.store_events();
    events.on_fatal = [this](Error error) {
        if (error.kind == ErrorKind::corrupt && can_set_aside(node_.config.data_dir))
            rejoin(error.message);
        node_.fail(std::move(error));
    };
    LVT_TRY(node_.store->start(std::move(events)));
    replacement_ = std::make_unique<MemberReplacement>(
        node_.config.data_dir, core_, thread_, *server_, node_.log);
    skew_ = std::make_unique<SkewWatch>(
        thread_.loop(), node_.message_clock, node_.log, [this] { return peer_clocks(); });
    thread_.set_cluster(
        {[this](std::vector<PeerBatch>& batches) {
             std::vector<StreamBatch> out;
             for (PeerBatch& batch : batches) {
                 const std::uint64_t stream = streams_[batch.peer];
                 out.push_back({stream, std::move(batch)});
             }
             server_->send(std::move(out));
         },
         [this](std::vector<ProposalRequest>& batch) { server_->propose(std::move(batch)); },
         [this](std::uint64_t ticket) { server_->stored(ticket); },
         [this] { server_->checkpoint(); },
         [this](std::vector<GroupMessage>& batch) { server_->send_to_groups(std::move(batch)); },
         [this](cluster::NodeId peer) {
             server_->end_stream(peer, streams_[peer], "one of the two nodes has left service");
         }});
    return {};
}

void ClusterMember::start(Hooks hooks) {
    hooks_ = std::move(hooks);
    ClusterHooks events;
    add_group_hooks(events);
    add_stream_hooks(events);
    events.on_removed = [this] { thread_.loop().post(hooks_.on_removed); };
    events.on_replaced = [this] { rejoin("the data directory is older than the last repair"); };
    events.on_question = std::bind_front(&ClusterMember::on_question, this);
    events.wants_facts = [this] { thread_.loop().post([this] { on_tick(); }); };
    events.make_room = [this] { return node_.store->release_reserve(); };
    events.idle = node_.options.app_stopped;
    server_->start(std::move(events), node_.fail);
}

void ClusterMember::on_tick() {
    check_storage();
    check_message_clock();
    if (has_joined_ || server_->status().has_diverged) (void)check_data();
    // A new cluster founds its shards when all members have sent their facts.
    broadcast_facts(!node_.has_opened);
    founding_.look();
    hooks_.on_tick();
    check_repair();
    hooks_.on_progress();
}

bool ClusterMember::may_open() {
    if (!has_joined_ || !core_.topology().applied().seeded) return false;
    if (!clock_is_set_) check_message_clock();
    return !check_data();
}

void ClusterMember::call_core(std::function<void(Core&, Time)> action) {
    thread_.loop().post([this, action = std::move(action)] { run_turn(action); });
}

void ClusterMember::run_turn(const std::function<void(Core&, Time)>& action) {
    thread_.run_turn([this, &action](Core& core, Time now) {
        action(core, now);
        has_joined_ = has_joined_ || core.is_serving(now);
        if (!clock_is_set_) check_message_clock();
        if (!node_.has_opened) hooks_.on_progress();
    });
}

void ClusterMember::add_group_hooks(ClusterHooks& hooks) {
    hooks.store = [this](GroupRecord record) {
        // A std::function must be copyable.
        auto shared = std::make_shared<GroupRecord>(std::move(record));
        thread_.call([shared](Core& core, Time now) { core.store_group(std::move(*shared), now); });
    };
    hooks.on_committed = [this](std::vector<ClusterEntry> entries) {
        call_core([this, entries = std::move(entries)](Core& core, Time now) {
            core.on_committed(entries, now);
            lease_->ask();
        });
    };
    hooks.on_installed = [this](std::uint64_t index, Bytes state) {
        call_core([this, index, state = std::move(state)](Core& core, Time now) {
            const Result<void> installed = core.on_installed(index, state, now);
            if (installed.has_error()) node_.fail(installed.error());
            lease_->ask();
        });
    };
    hooks.on_want_state = [this](std::uint64_t index) {
        call_core([this, index](Core& core, Time) {
            server_->provide_state(index, core.cluster_state().bytes);
        });
    };
    hooks.on_leading = [this](std::vector<cluster::NodeId> members) {
        call_core([this, members = std::move(members)](Core& core, Time now) {
            core.on_leading(now);
            forget_removed_nodes(members);
            founding_.on_leading(members);
        });
    };
    hooks.on_caught_up = [this] { call_core([](Core& core, Time now) { core.on_joined(now); }); };
    hooks.on_lease = [this](cluster::LeaseGrant grant) {
        thread_.loop().post([this, grant] { lease_->on_grant(grant); });
    };
    hooks.on_settled = [this](cluster::Settled settled) {
        call_core([settled](Core& core, Time now) { core.on_settled(settled.index, now); });
    };
    hooks.on_members_lost = [this](std::vector<ClusterNode> lost) {
        call_core([lost = std::move(lost)](Core& core, Time now) {
            for (const ClusterNode process : lost) core.expel(process, now);
        });
    };
}

void ClusterMember::add_stream_hooks(ClusterHooks& hooks) {
    hooks.on_group_message = [this](cluster::Message message) {
        // After a long turn, a posted heartbeat would come behind the election timer.
        run_turn([&](Core& core, Time now) { core.on_group_message(std::move(message), now); });
    };
    hooks.on_peer_named = [this](cluster::NodeId peer, const std::string& name) {
        call_core([peer, name](Core& core, Time) { core.name_peer(peer, name); });
    };
    hooks.on_stream_begun =
        [this](cluster::NodeId peer, std::uint64_t stream, const std::string& name) {
            call_core([this, peer, stream, name](Core& core, Time now) {
                streams_[peer] = stream;
                core.on_peer_up(peer, name, now);
            });
        };
    hooks.on_stream_ended = [this](cluster::NodeId peer, std::uint64_t stream, bool gone) {
        call_core([this, peer, stream, gone](Core& core, Time now) {
            if (streams_[peer] == stream) core.on_peer_down(peer, gone, now);
        });
    };
    hooks.on_batch = [this](cluster::NodeId peer, std::uint64_t stream, SharedBytes batch) {
        call_core([this, peer, stream, batch = std::move(batch)](Core& core, Time now) {
            if (streams_[peer] != stream) return;
            const Result<void> taken = core.on_peer_batch(peer, batch, now);
            if (taken.has_error()) server_->end_stream(peer, stream, taken.error().message);
        });
    };
}

/// Deletes the queues of removed nodes. No other node has their messages, and this frees the names.
void ClusterMember::forget_removed_nodes(const std::vector<cluster::NodeId>& members) {
    std::set<cluster::NodeId> gone;
    core_.topology().for_each_entry([&](const QueueEntry& queue) {
        if (queue.home.value() != 0 && !queue.replicated &&
            !std::ranges::binary_search(members, queue.home))
            gone.insert(queue.home);
    });
    for (const cluster::NodeId node : nodes_in_service(core_.topology()) | std::views::keys) {
        if (!std::ranges::binary_search(members, node))
            core_.expel({node, std::numeric_limits<std::uint64_t>::max()}, node_.clock.now());
    }
    for (const cluster::NodeId node : gone) {
        node_.log.log(
            LogLevel::info,
            "cluster: the queues of the removed node {} are deleted",
            to_text(node));
        thread_.administer(ChangeDefinitions{{ForgetNode{node}}, {}}, [](const AdminReply&) {});
    }
}

void ClusterMember::abandon_peers() {
    thread_.call([this](Core& core, Time now) {
        for (const auto& [peer, stream] : streams_) core.on_peer_down(peer, false, now);
    });
}

Members ClusterMember::members() const {
    const auto ask = [this](
                         bool may_take_long,
                         InquiryKind kind,
                         std::string question,
                         std::optional<cluster::NodeId>
                             only,
                         Members::Done done) {
        const auto collect = [this, done = std::move(done)](std::vector<MemberAnswer> answers) {
            auto replies = std::make_shared<std::vector<MemberSaid>>();
            for (MemberAnswer& one : answers) {
                replies->push_back({one.id, std::move(one.name), {}});
                if (one.answer)
                    replies->back().told = {one.answer->code, std::move(one.answer->text)};
            }
            thread_.loop().post([done, replies] { done(std::move(*replies)); });
        };
        server_->ask(
            static_cast<std::uint8_t>(kind), std::move(question), only, collect, may_take_long);
    };
    return {server_->node().id, std::bind_front(ask, false), std::bind_front(ask, true)};
}

void ClusterMember::on_question(
    cluster::Question question, std::function<void(cluster::Answer)> respond) {
    const auto handler = inquiries_.find(static_cast<InquiryKind>(question.kind));
    if (handler == inquiries_.end()) {
        std::string text =
            fmt::format("questions of kind {}, which this node does not know", question.kind);
        return respond({0, cluster::AnswerStatus::not_understood, 0, std::move(text)});
    }
    const auto reply = [respond = std::move(respond)](unsigned code, std::string text) {
        respond(
            {0, cluster::AnswerStatus::told, static_cast<std::uint16_t>(code), std::move(text)});
    };
    handler->second(std::move(question.text), reply);
}

// ---- A disk that hangs, damaged data, and clocks that differ between members

namespace {

constexpr const char* kDivergedDefinitions =
    "this node has applied definitions that the cluster's log contradicts, as after a restore of "
    "the other members from older snapshots";

bool keeps_replicated_queue(const Topology& topology) {
    bool keeps = false;
    topology.for_each_entry([&](const QueueEntry& queue) {
        keeps = keeps || (queue.shard != nullptr && queue.shard->has(topology.node()));
    });
    return keeps;
}

/// Returns why the cluster keeps this node from serving its clients, or an empty string.
std::string cluster_obstacle(
    const ClusterStatus& cluster, const Topology& topology, bool is_serving) {
    if (cluster.removed) return "this node was removed from its cluster";
    if (cluster.cluster_id.empty()) return "this node has not joined a cluster yet";
    if (cluster.leader.empty())
        return "this node does not reach a majority of its cluster, or the cluster's leader";
    if (reaches_no_queue_leader(topology))
        return "this node does not reach the leader of any replicated queue";
    if (is_serving) return {};
    std::string text = "this node is not in service, and waits for the other members";
    for (const cluster::NodeId id : cluster.others) {
        const auto node =
            std::ranges::find(cluster.nodes, cluster::to_text(id), &ClusterStatus::Node::id);
        if (node != cluster.nodes.end() && !std::ranges::contains(cluster.links, id))
            text += fmt::format("; it does not reach {}", node->name);
    }
    return text;
}

/// A node that returns with an empty disk is a new member. Its predecessor keeps its vote and its
/// replicas, because only an operator knows whether the old disk may come back. An earlier
/// identity of this node is no predecessor, because the repair removes it.
void add_predecessors(
    const ClusterStatus& cluster, cluster::NodeId self_id, std::vector<std::string>& problems) {
    const auto self = std::ranges::find(cluster.nodes, cluster.self_id, &ClusterStatus::Node::id);
    if (self == cluster.nodes.end()) return;
    for (const cluster::NodeId id : cluster.others) {
        const auto node =
            std::ranges::find(cluster.nodes, cluster::to_text(id), &ClusterStatus::Node::id);
        if (node == cluster.nodes.end() || node->running) continue;
        if (node->name != self->name && node->address != self->address) continue;
        if (cluster::is_other_identity(id, self_id)) continue;
        problems.push_back(
            fmt::format(
                "this node has replaced member {0} without its data, and gets that member's "
                "replicas only after 'leveret ctl forget_cluster_node {0}'",
                node->id));
    }
}

}  // namespace

void ClusterMember::rejoin(const std::string& reason, bool is_incomplete) {
    if (rejoins_.exchange(true)) return;
    if (const Result<void> marked = request_set_aside(node_.config.data_dir, reason, is_incomplete);
        marked.has_error())
        return node_.fail(marked.error());
    if (node_.options.on_rejoin_requested) return node_.options.on_rejoin_requested();
    node_.fail(
        {ErrorKind::corrupt, reason + ". The next start copies the data from the other members"});
}

void ClusterMember::check_storage() {
    const bool was_stalled = node_.storage_watch->is_stalled();
    node_.storage_watch->check(node_.clock.now().monotonic);
    if (was_stalled != node_.storage_watch->is_stalled()) broadcast_facts(true);
}

bool ClusterMember::check_data() {
    const Milliseconds now = node_.clock.now().monotonic;
    const ClusterStatus status = server_->status();
    const std::vector<PeerFacts> peers = peer_facts(status);
    const StorageFindings& findings = core_.findings();
    for (; rollbacks_seen_ < findings.rolled_back.size(); ++rollbacks_seen_)
        guard_->note_rolled_back(findings.rolled_back[rollbacks_seen_], peers);
    // Another leader exists only if the cluster has grown since this data was copied.
    if (status.has_diverged && peers.empty()) {
        // No other node has the messages that this one has confirmed alone.
        // It may have done so before its last start.
        bool has_messages = core_.counters().disk_writes > 0;
        core_.topology().for_each_entry([&](const QueueEntry& queue) {
            has_messages = has_messages || (queue.record() && queue.record()->count() > 0);
        });
        rejoin(kDivergedDefinitions, has_messages);
        return true;
    }
    // A smaller cluster has no majority without this node, and cannot replace it.
    if (peers.size() + 1 >= ShardPlace::kCopies) {
        const bool was_damaged = !guard_->damage().empty();
        guard_->observe(peers, now);
        for (const ShardStatus& shard : core_.shard_status())
            if (shard.has_diverged) guard_->note_diverged(shard.shard);
        if (status.has_diverged) {
            guard_->note_diverged(ReplicaGuard::kDefinitions);
            guard_->note_damage(kDivergedDefinitions, now);
        }
        if (guard_->has_other_identity(peers) && predates_repair(core_.topology()))
            guard_->note_damage("the data directory is older than the last repair", now);
        if (!findings.damaged_replica.empty()) guard_->note_damage(findings.damaged_replica, now);
        const std::string damage = node_.store->health().damage;
        if (!was_damaged && !damage.empty() && keeps_replicated_queue(core_.topology()))
            guard_->note_damage(damage, now);
        if (!was_damaged && !guard_->damage().empty()) broadcast_facts(true);
    }
    if (const char* const reason = reason_not_to_lead()) hand_over_shards(peers, reason);
    const ReplicaGuard::Shards& shards = core_.topology().shards();
    if (has_joined_ && guard_->sees_damage(peers))
        guard_->note_used(find_used_shards(core_.topology()));
    const bool can_leave = has_joined_ ? guard_->can_be_replaced(peers, shards)
                                       : guard_->can_be_replaced_unjoined(peers, shards);
    if (guard_->take_turn(can_leave, peers, now)) rejoin(guard_->damage());
    return can_leave || rejoins_;
}

const char* ClusterMember::reason_not_to_lead() const {
    if (node_.storage_watch->is_stalled()) return "its disk does not complete writes";
    if (node_.watch->alarm().disk) return "its disk is full";
    if (!guard_->damage().empty()) return "its data is damaged";
    return has_joined_ && !core_.is_serving(node_.clock.now()) ? "it has no lease" : nullptr;
}

void ClusterMember::hand_over_shards(const std::vector<PeerFacts>& peers, const char* reason) {
    const Milliseconds now = node_.clock.now().monotonic;
    if (now < next_handover_) return;
    if (node_.storage_watch->is_stalled() && server_->status().leads_all_members) {
        const auto successor = std::ranges::find_if(
            peers, [](const PeerFacts& peer) { return peer.voter && has_healthy_disk(peer); });
        if (successor != peers.end()) server_->hand_over(successor->id);
    }
    for (const ShardStatus& shard : core_.shard_status()) {
        if (shard.state != cluster::GroupState::leader) continue;
        const auto leader = guard_->choose_leader(core_.topology().shards().at(shard.shard), peers);
        if (!leader) continue;
        next_handover_ = now + std::chrono::seconds(2);
        node_.log.log(
            LogLevel::warning,
            "cluster: this node transfers the leadership of shard {:016x} to node {:016x}, because "
            "{}",
            shard.shard.value(),
            leader->value(),
            reason);
        thread_.administer(HandOverShard{shard.shard, *leader}, [](const AdminReply&) {});
    }
}

void ClusterMember::check_message_clock() {
    // The nodes of a test broker share one clock.
    if (node_.options.message_clock) {
        clock_is_set_ = true;
        return;
    }
    const std::vector<PeerFacts> peers = peer_facts(server_->status());
    const bool hears_a_clock = std::ranges::any_of(peers, [](const PeerFacts& peer) {
        return peer.running && peer.facts && peer.facts->message_clock_ms != 0;
    });
    if (!clock_is_set_ && !hears_a_clock && !has_joined_) return;
    const Time now = node_.clock.now();
    const Milliseconds before = core_.message_time(now);
    const std::optional<Milliseconds> corrected = cluster_clock_.check(
        {now,
         before,
         now.monotonic - node_.started,
         [this] { return has_timed_messages(core_.topology()); }},
        peers);
    if (std::exchange(clock_is_set_, true) && !corrected) return;
    if (corrected) {
        node_.log.log(
            LogLevel::warning,
            "cluster: the clock for TTLs and delays is set by {:+} s to that of the other members",
            std::chrono::round<std::chrono::seconds>(*corrected - before).count());
    }
    core_.set_message_time(corrected.value_or(before), now);
    // The queues that have waited for the clock run at the end of a turn.
    thread_.call([](Core&, Time) {});
}

void ClusterMember::check_repair() {
    if (!has_joined_) return;
    const bool was_under_way = replacement_->is_under_way();
    replacement_->check();
    if (was_under_way != replacement_->is_under_way()) report_alarm(node_.watch->alarm());
}

void ClusterMember::report_alarm(AlarmState alarm) {
    alarm.disk_is_local = alarm.disk && replacement_->is_under_way();
    thread_.call([alarm](Core& core, Time now) { core.on_alarm(alarm, now); });
}

SkewWatch::Readings ClusterMember::peer_clocks() const {
    SkewWatch::Readings readings;
    const ClusterStatus status = server_->status();
    for (const ClusterStatus::Node& node : status.nodes) {
        if (node.id == status.self_id || !node.running) continue;
        const std::optional<ToldFacts> facts = decode_node_facts(node.facts);
        if (facts && facts->clock_ms != 0)
            readings[node.name] = Milliseconds(static_cast<std::int64_t>(facts->clock_ms));
    }
    return readings;
}

void ClusterMember::broadcast_facts(bool at_once) {
    ToldFacts facts = hooks_.facts();
    const ClusterStatus status = server_->status();
    const std::uint64_t stored = node_.store->health().durable.value();
    guard_->report(facts, node_.has_opened ? std::optional(stored) : std::nullopt);
    if (has_joined_)
        facts.dispensable = guard_->find_dispensable(peer_facts(status), core_.topology().shards());
    facts.disk_stalled = node_.storage_watch->is_stalled();
    const std::vector<ShardStatus> replicas = core_.shard_status();
    facts.is_copying = std::ranges::any_of(replicas, &ShardStatus::is_behind);
    const bool is_readable =
        node_.store->health().damage.empty() && core_.findings().damaged_queues.empty();
    if ((has_joined_ || status.has_diverged) && is_readable)
        facts.complete_shards =
            guard_->find_complete(replicas, core_.topology().shards(), node_.clock.now().monotonic);
    if (clock_is_set_) {
        const Milliseconds time = core_.message_time(node_.clock.now());
        facts.message_clock_ms = static_cast<std::uint64_t>(time.count());
        facts.message_clock_in_use = cluster_clock_.is_in_use();
    }
    server_->set_facts(encode_node_facts(facts), at_once);
}

void ClusterMember::describe(NodeFacts& facts) const {
    if (!guard_->damage().empty()) {
        facts.storage_problems.push_back(
            "this member will copy its data again when the others can do without it: " +
            guard_->damage());
    }
    replacement_->add_problems(facts.storage_problems);
    const ClusterStatus status = server_->status();
    add_predecessors(status, core_.topology().node(), facts.storage_problems);
    facts.cannot_serve =
        cluster_obstacle(status, core_.topology(), core_.is_serving(node_.clock.now()));
}

}  // namespace lvt::broker
