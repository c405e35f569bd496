#include "tests/broker/core/support/sim_cluster.h"

#include "broker/core/replication/queue_migration.h"
#include "broker/core/replication/shard_placement.h"
#include "broker/core/topology/replicate_parameter.h"
#include "broker/core/topology/topology.h"
#include "cluster/node/leases.h"

namespace lvt::broker {

namespace {

/// What goes on between two looks at time.
constexpr Milliseconds kTick{10};
/// Small, so that large batches are cut in their middle, and both wait for acknowledgements.
constexpr cluster::LastingStream::Options kSmallFrames{100'000, 300, 2000};

}  // namespace

SimCluster::SimCluster(SimClusterOptions options)
    : options_(std::move(options)), random_engine_(options_.seed) {
    nodes_.resize(options_.nodes);
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
        Node& node = nodes_[i];
        node.id = cluster::NodeId(i + 1);
        SimOptions of_broker;
        of_broker.seed = options_.seed + i;
        of_broker.lanes = options_.lanes;
        of_broker.core = options_.core;
        of_broker.journal_bytes_max = options_.journal_bytes_max;
        of_broker.node = node.id;
        of_broker.login_backend = options_.login_backend;
        std::optional<storage::MemoryStore> disk;
        if (i == 0 && options_.restored) {
            disk = std::move(options_.restored->disk);
            of_broker.copied = options_.restored->copied;
        }
        node.broker.reset(new SimBroker(of_broker, {}, std::move(disk)));
        node.broker->others_ = [this] { return step(); };
    }
    nodes_[0].broker->core().on_leading(nodes_[0].broker->clock().now());
    nodes_[0].broker->end_core_turn();
    run();
    for (std::size_t i = 0; i < nodes_.size(); ++i) enter_service(i);
    for (std::size_t i = 0; i < nodes_.size(); ++i)
        for (std::size_t j = i + 1; j < nodes_.size(); ++j) join(i, j);
    run();
    for (Node& node : nodes_) ASSERT(node.broker->core().topology().supports(kFeatureLevel));
    if (options_.shards) found_shards();
}

std::string SimCluster::describe_shards() {
    std::string out;
    for (std::size_t index = 0; index < nodes_.size(); ++index) {
        for (const ShardStatus& shard : node(index).core().shard_status()) {
            const ShardPlace& place = node(index).core().topology().shards().at(shard.shard);
            out += fmt::format(
                "shard {:x} at {}: server {}, term {}, log {} to {}, committed {}, "
                "recorded {}{};",
                shard.shard.value(),
                index + 1,
                place.server.value(),
                shard.term.value(),
                shard.snapshot.value(),
                shard.last.value(),
                shard.committed.value(),
                shard.recorded.value(),
                shard.is_behind ? ", behind" : "");
            for (const ShardPlace::Member& member : place.members) {
                out += fmt::format(
                    " {} {}{}",
                    member.id.value(),
                    std::array{"keeps", "leaves", "left"}[static_cast<int>(member.part)],
                    member.votes ? " and votes" : "");
            }
            out += '\n';
        }
    }
    return out;
}

void SimCluster::place_shards(const std::vector<std::size_t>& nodes) {
    std::vector<cluster::NodeId> ids;
    for (const std::size_t index : nodes) ids.push_back(nodes_[index].id);
    SimBroker& proposer = *nodes_[nodes.front()].broker;
    ChangeDefinitions change;
    change.commands = broker::place_shards(proposer.core().topology().shards(), ids);
    if (!change.commands.empty()) proposer.begin(std::move(change));
    run();
}

void SimCluster::look_after_shards() {
    std::vector<cluster::NodeId> ids;
    for (const Node& node : nodes_) ids.push_back(node.id);
    SimBroker& proposer = *nodes_.front().broker;
    const Topology& topology = proposer.core().topology();
    const Replicate wanted = replicate_in_force(topology, options_.core.replicate);
    QueueMigration old_queues = plan_migration(topology, wanted);
    ChangeDefinitions change{std::move(old_queues.moves), {}};
    std::ranges::move(
        broker::place_shards(topology.shards(), ids, old_queues.alone),
        std::back_inserter(change.commands));
    SeededRandom random(1 + topology.shards().size());
    if (auto found = broker::found_shards(topology.shards(), ids, random, old_queues.alone, true))
        change.commands.push_back(std::move(*found));
    if (!change.commands.empty()) proposer.begin(std::move(change));
    run();
}

void SimCluster::found_shards() {
    FoundShards found;
    const std::size_t founders = nodes_.size() - options_.without_shards;
    for (std::size_t i = 0; i < founders; ++i) {
        FoundShards::Shard& shard = found.shards.emplace_back();
        shard.id = cluster::NodeId(1001 + 2 * i);
        for (std::size_t j = 0; j < founders; ++j)
            shard.members.push_back(nodes_[(i + j) % founders].id);
    }
    ChangeDefinitions change;
    change.commands.emplace_back(std::move(found));
    nodes_[0].broker->begin(std::move(change));
    run();
    advance(Milliseconds{100});
}

SimClient& SimCluster::client(std::size_t index) {
    SimClient& client = node(index).connect();
    client.open_channel(1);
    return client;
}

void SimCluster::advance(Milliseconds by) {
    if (options_.exact_timers) run();
    for (Milliseconds passed{0}; passed < by; passed += kTick) {
        elapsed_ += kTick;
        for (Node& node : nodes_) {
            const bool is_slow = options_.drift && &node == &nodes_.front();
            node.broker->clock().advance(is_slow ? kTick * 9 / 10 : kTick);
        }
        for (Node& node : nodes_)
            if (!node.frozen && (!options_.exact_timers ||
                                 node.broker->core().next_deadline().value_or(
                                     Milliseconds::max()) <= node.broker->clock().now().monotonic))
                node.broker->run_timers();
    }
}

void SimCluster::join(std::size_t one, std::size_t other) {
    ++last_stream_;
    const auto options = options_.link_frames ? kSmallFrames : cluster::LastingStream::Options();
    for (const auto& [at, peer] : {std::pair(one, other), std::pair(other, one)}) {
        SimBroker& broker = node(at);
        nodes_[at].sides.emplace(peer, Side{cluster::LastingStream(last_stream_, options), {}});
        broker.core().on_peer_up(
            nodes_[peer].id, fmt::format("rabbit@node{}", peer), broker.clock().now());
        broker.end_core_turn();
    }
    link(one, other);
}

/// Both tell how far they have come.
void SimCluster::link(std::size_t one, std::size_t other) {
    for (const auto& [at, peer] : {std::pair(one, other), std::pair(other, one)}) {
        const auto received = nodes_[peer].sides.at(at).stream.received();
        ASSERT(nodes_[at].sides.at(peer).stream.resume(received).has_value());
    }
}

/// Of what was on its way, any tails are lost.
void SimCluster::lose_link(std::size_t one, std::size_t other) {
    ++links_lost_;
    for (const auto& [at, peer] : {std::pair(one, other), std::pair(other, one)}) {
        if (stalled_.contains({peer, at})) continue;
        Side& side = nodes_[at].sides.at(peer);
        for (std::size_t count = random_engine_() % (side.inbox.size() + 1); count > 0; --count)
            take_frame(at, peer);
    }
    for (const auto& [at, peer] : {std::pair(one, other), std::pair(other, one)}) {
        Side& side = nodes_[at].sides.at(peer);
        side.inbox.clear();
        side.stream.interrupt();
    }
}

void SimCluster::take_frame(std::size_t to, std::size_t from) {
    Side& side = nodes_[to].sides.at(from);
    const Bytes frame = std::move(side.inbox.front());
    side.inbox.pop_front();
    const auto arrival = side.stream.take(frame);
    ASSERT(arrival.has_value());
    if (!arrival->batch) return;
    SimBroker& broker = node(to);
    const Bytes batch(*arrival->batch);
    const auto done = broker.core().on_peer_batch(nodes_[from].id, batch, broker.clock().now());
    ASSERT(done.has_value());
    broker.end_core_turn();
}

void SimCluster::end(std::size_t at, std::size_t other, bool gone) {
    // What it says from now on goes the way of the stream.
    nodes_[at].sides.at(other).stream.interrupt();
    collect(at);
    nodes_[at].sides.erase(other);
    node(at).core().on_peer_down(nodes_[other].id, gone, node(at).clock().now());
    node(at).end_core_turn();
}

void SimCluster::end_renewals(Node& node) {
    if (node.lease_end) return;
    const Milliseconds lease(cluster::kLeaseMs);
    node.lease_end = elapsed_ + lease * 10 / 9;
    const Time now = node.broker->clock().now();
    node.broker->core().on_lease(now.monotonic + lease, now);
}

void SimCluster::hold_metadata(std::size_t index, bool held) {
    nodes_[index].metadata_held = held;
    if (held) end_renewals(nodes_[index]);
}

void SimCluster::freeze(std::size_t index) {
    nodes_[index].frozen = true;
    end_renewals(nodes_[index]);
}

void SimCluster::wake(std::size_t index) { nodes_[index].frozen = false; }

void SimCluster::expel(std::size_t index) {
    const auto leader = std::ranges::find_if(
        nodes_, [&](const Node& one) { return &one != &nodes_[index] && !one.lease_end; });
    leader->broker->core().expel(
        {nodes_[index].id, node(index).starts()}, leader->broker->clock().now());
    leader->broker->end_core_turn();
    run();
}

std::uint64_t SimCluster::settled() const {
    std::uint64_t index = log_.size();
    for (const Node& node : nodes_)
        if (!node.lease_end || *node.lease_end > elapsed_) index = std::min(index, node.told);
    return index;
}

void SimCluster::cut(std::size_t one, std::size_t other, bool refused) {
    if (!joined(one, other)) return;
    end(one, other, refused);
    end(other, one, refused);
}

void SimCluster::crash(std::size_t index, std::size_t kept) {
    for (std::size_t other = 0; other < nodes_.size(); ++other) {
        if (nodes_[index].sides.erase(other)) end(other, index, true);
    }
    SimBroker& broker = node(index);
    broker.peer_batches_.clear();
    broker.group_messages_.clear();
    broker.expelled_.clear();
    nodes_[index].told = nodes_[index].settled = 0;
    broker.crash(kept);
    if (std::exchange(nodes_[index].lease_end, std::nullopt)) end_renewals(nodes_[index]);
}

void SimCluster::enter_service(std::size_t index) {
    node(index).core().on_joined(node(index).clock().now());
    node(index).end_core_turn();
}

void SimCluster::stop(std::size_t index) {
    constexpr int kTicksMax = 200;
    SimBroker& broker = node(index);
    broker.set_auto_sync(true);
    broker.core().begin_stop(broker.clock().now());
    broker.end_core_turn();
    advance(kTick);
    for (const auto& client : broker.clients_) client->drop();
    for (int ticks = 0; ticks < kTicksMax && !broker.core().stopped(); ++ticks) advance(kTick);
    run();
    crash(index);
}

Result<void> SimCluster::feed(std::size_t to, std::size_t from, ByteView bytes) {
    const auto done = node(to).core().on_peer_batch(nodes_[from].id, bytes, node(to).clock().now());
    node(to).end_core_turn();
    return done;
}

std::size_t SimCluster::index_of(cluster::NodeId id) const {
    return static_cast<std::size_t>(id.value() - 1);
}

void SimCluster::collect(std::size_t index) {
    Node& from = nodes_[index];
    for (PeerBatch& batch : std::exchange(from.broker->peer_batches_, {})) {
        const auto side = from.sides.find(index_of(batch.peer));
        if (side != from.sides.end()) side->second.stream.push(std::move(batch.bytes));
    }
    const bool has_lease = !from.lease_end || *from.lease_end > elapsed_;
    for (auto& [to, side] : from.sides) {
        while (const auto frame = side.stream.next_frame(has_lease))
            nodes_[to].sides.at(index).inbox.push_back(frame->head + Bytes(frame->rest));
    }
    for (GroupMessage& message : std::exchange(from.broker->group_messages_, {})) {
        const std::size_t to = index_of(message.to);
        if (from.sides.contains(to) && !muted_.contains({index, to}))
            packets_.push_back(
                {index, to, std::move(message.bytes).join(), elapsed_ + group_delay_});
    }
    if (from.lease_end) return;
    // A proposal that was withdrawn before it could be sent is replaced.
    std::map<std::uint64_t, Bytes> proposals;
    for (ProposalRequest& one : std::exchange(from.broker->proposals_, {}))
        proposals[one.number] = std::move(one.command);
    for (auto& [number, command] : proposals)
        log_.push_back(
            {log_.size() + 1, from.id, from.broker->starts(), number, std::move(command)});
}

void SimCluster::add_metadata_steps(Node& node, std::vector<std::function<bool()>>& possible) {
    if (node.told < log_.size()) {
        possible.push_back([this, &node] {
            Core& core = node.broker->core();
            const Time now = node.broker->clock().now();
            const bool was_serving = core.is_serving(now);
            core.on_committed({log_[node.told++]}, now);
            // The node is expelled, so its lease must have an end.
            if (was_serving && !core.is_serving(now)) end_renewals(node);
            node.broker->end_core_turn();
            return true;
        });
    }
    if (node.lease_end && node.told == log_.size()) {
        possible.push_back([&node] {
            if (!node.broker->core().on_lease(Milliseconds::max(), node.broker->clock().now()))
                return false;
            node.lease_end.reset();
            node.broker->end_core_turn();
            return true;
        });
    }
    if (node.settled < settled()) {
        possible.push_back([this, &node] {
            node.settled = settled();
            node.broker->core().on_settled(node.settled, node.broker->clock().now());
            node.broker->end_core_turn();
            return true;
        });
    }
}

void SimCluster::follow_service() {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
        for (const cluster::NodeId other : std::exchange(node(i).expelled_, {})) {
            cut(i, index_of(other));
            ended_.emplace(i, index_of(other));
        }
    }
    const auto is_away = [this](std::size_t i) {
        return nodes_[i].frozen || nodes_[i].metadata_held;
    };
    std::erase_if(ended_, [&](const auto& pair) {
        if (is_away(pair.first) || is_away(pair.second)) return false;
        if (!joined(pair.first, pair.second)) join(pair.first, pair.second);
        return true;
    });
}

bool SimCluster::step() {
    follow_service();
    for (std::size_t i = 0; i < nodes_.size(); ++i) collect(i);
    std::vector<std::function<bool()>> possible;
    if (!packets_.empty() && packets_.front().due <= elapsed_) {
        possible.push_back([this] {
            const Packet packet = std::move(packets_.front());
            packets_.pop_front();
            Node& to = nodes_[packet.to];
            if (to.frozen || !to.sides.contains(packet.from)) return true;
            auto message = cluster::decode_message(packet.bytes);
            ASSERT(message.has_value());
            to.broker->core().on_group_message(std::move(*message), to.broker->clock().now());
            to.broker->end_core_turn();
            return true;
        });
    }
    for (std::size_t to = 0; to < nodes_.size(); ++to) {
        Node& node = nodes_[to];
        if (node.frozen) continue;
        possible.push_back([&node] { return node.broker->step(); });
        if (!node.metadata_held) add_metadata_steps(node, possible);
        for (auto& [from, side] : node.sides) {
            if (!side.stream.linked()) {
                possible.push_back([this, to, from = from] {
                    link(to, from);
                    return true;
                });
            } else if (!side.inbox.empty() && !stalled_.contains({from, to})) {
                possible.push_back([this, to, from = from] {
                    if (options_.link_frames && random_engine_() % options_.link_frames == 0)
                        lose_link(to, from);
                    else
                        take_frame(to, from);
                    return true;
                });
            }
        }
    }
    // A broker may have nothing to do.
    while (!possible.empty()) {
        const std::size_t at = static_cast<std::size_t>(random_engine_() % possible.size());
        if (possible[at]()) return true;
        possible.erase(possible.begin() + static_cast<std::ptrdiff_t>(at));
    }
    return false;
}

}  // namespace lvt::broker
