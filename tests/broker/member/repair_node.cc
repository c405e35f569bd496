#include "tests/broker/member/repair_node.h"

#include "broker/core/replication/shard_placement.h"
#include "cluster/node/start_number.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace lvt::broker::repair {
namespace {

/// The ID of a link consists of the start time and the port of the process that has dialled it.
constexpr std::uint64_t kPorts = 65536;

std::vector<OldData> list_old_data(const Disk& disk) {
    std::vector<OldData> found;
    for (const SetAsideDisk& old : disk.set_aside) {
        found.push_back(old.data);
        found.back().bytes = old.member.bytes();
    }
    return found;
}

}  // namespace

Node::Node(World& world, Machine& machine)
    : world_(world),
      machine_(machine),
      disk_(machine.disk.member),
      self_(machine.id()),
      proposals_(self_, disk_.state.starts),
      guard_(self_, disk_.state.starts, disk_.commits),
      repair_(list_old_data(machine.disk), topology_, *this, *this),
      started_ms_(world.now_ms),
      next_check_ms_(world.now_ms + world.below(1000)) {
    topology_.set_node(self_);
    for (const MetadataCommand& command : disk_.definitions) (void)topology_.apply(command);
    join_shards();
    for (auto& [shard, replica] : replicas_) replica.awaits_join = true;
    cluster::FormationOptions options;
    options.self = {self_, "rabbit@host", "host", machine.port, disk_.state.starts};
    options.alone = true;
    options.rejoins = world.charter.cluster;
    options.rejoin_members = world.charter.founders;
    formation_ = std::make_unique<cluster::Formation>(options, disk_.state, world.random);
    formation_->start(world.now_ms);
}

void Node::write(LogLevel, std::string_view line) { world_.note(machine_, line); }

void Node::after(std::uint64_t delay_ms, Done done) {
    machine_.inbox.emplace(world_.now_ms + delay_ms, [done = std::move(done)](Node&) { done(); });
}

void Node::run() {
    auto& inbox = machine_.inbox;
    while (!inbox.empty() && inbox.begin()->first <= world_.now_ms)
        inbox.extract(inbox.begin()).mapped()(*this);
    serve_formation();
    if (!membership_) return;
    serve_membership();
    serve_shards();
    if (world_.now_ms < next_check_ms_) return;
    next_check_ms_ = world_.now_ms + 1000;
    if (has_joined() || membership_->has_diverged()) check_member_data();
    broadcast_facts();
    const std::vector<PeerFacts> all = peers();
    const bool all_run = std::ranges::all_of(all, &PeerFacts::running);
    sharing_.watch(topology_.shards(), membership_->members(), all_run, now());
    if (!is_placing_) lead();
    if (has_joined()) repair_.check();
}

void Node::serve_formation() {
    formation_->tick(world_.now_ms);
    const cluster::FormationOutput out = formation_->take();
    if (!out.record.empty()) {
        disk_.state = cluster::NodeState::decode(out.record).value();
        formation_->persisted(world_.now_ms, out.ticket);
    }
    for (const auto& [to, message] : out.messages) {
        const std::uint64_t port = to.link != 0 ? to.link % kPorts : to.port;
        const std::uint64_t from = started_ms_ * kPorts + machine_.port;
        world_.send(machine_, port, [from, link = to.link, body = message](Node& at) {
            // A link ends with its process, so a reply never reaches the next one.
            if (link == 0 || link / kPorts == at.started_ms_)
                at.formation_->receive(at.world_.now_ms, {from, {}, 0}, body);
        });
    }
    world_.expect(!out.removed, machine_, "B: only an operator's removal is final");
    if (out.replaced) wants_set_aside_ = true;
    if (out.settled) start_membership();
    if (!membership_) return;
    for (const auto& [link, peer] : out.joins) membership_->admit(world_.now_ms, link, peer);
    if (out.book_changed || out.settled)
        for (const cluster::Peer& peer : disk_.state.book) membership_->note(world_.now_ms, peer);
    serve_departures(out);
}

void Node::start_membership() {
    cluster::LogStore log;
    for (const Bytes& record : disk_.metadata.records) ASSERT(log.replay(record).has_value());
    if (disk_.metadata.records.empty() && world_.charter.has_founder(self_)) {
        std::vector<cluster::Member> voters;
        for (const cluster::Peer& one : world_.charter.founders)
            voters.push_back({one.id, cluster::Role::voter});
        log = cluster::LogStore::bootstrapped(cluster::Configuration(voters));
    }
    membership_ = std::make_unique<cluster::Membership>(
        self_,
        static_cast<std::uint32_t>(world_.random.next()),
        std::move(log),
        cluster::first_term_of(disk_.state.starts));
    membership_->start(world_.now_ms, disk_.metadata.applied);
}

void Node::serve_departures(const cluster::FormationOutput& out) {
    const auto remove = [this](NodeId id) {
        return membership_->remove(world_.now_ms, id, false, [this](NodeId one) {
            return formation_->peers().is_heard(one);
        });
    };
    for (const cluster::RemoveAnswer& one : out.remove_answers)
        departures_.answered(one.node, one.status);
    for (const auto& one : out.removals)
        formation_->answer_remove(one.link, one.node, remove(one.node));
    departures_.tick(world_.now_ms, [&](NodeId id) {
        if (membership_->leads()) return departures_.answered(id, remove(id));
        if (const auto leader = formation_->peers().peer(membership_->leader()))
            formation_->ask_to_remove(*leader, id);
    });
}

void Node::serve_membership() {
    membership_->tick(world_.now_ms);
    const NodeId leader = membership_->leader();
    std::vector<Bytes> due = proposals_.due(world_.now_ms, leader, membership_->term());
    if (const Node* const to = due.empty() ? nullptr : world_.find(leader))
        world_.send(machine_, to->machine_.port, [due = std::move(due)](Node& at) {
            if (at.membership_) at.membership_->submit(at.world_.now_ms, due);
        });
    cluster::MembershipOutput out = membership_->take();
    for (const auto& [level, line] : out.log) write(level, line);
    if (!out.record.empty()) {
        disk_.metadata.records.push_back(out.record);
        ++disk_.commits;
        membership_->persisted(world_.now_ms, out.ticket);
    }
    for (cluster::Outgoing& one : out.messages) {
        if (const std::optional<cluster::Peer> to = formation_->peers().peer(one.to))
            world_.send(machine_, to->port, [bytes = one.bytes.join()](Node& at) {
                if (at.membership_)
                    at.membership_->receive(
                        at.world_.now_ms, cluster::decode_message(bytes).value());
            });
    }
    for (const auto& [index, proposal] : out.commands) apply(index, proposal);
    if (out.changed) {
        formation_->set_former(membership_->former());
        formation_->set_cluster(membership_->leader(), membership_->members());
        if (out.removed) formation_->leave();
        for (const auto& [id, peer] : membership_->addresses()) formation_->learn(peer);
        if (membership_->leads()) world_.check_voters(machine_, membership_->configuration());
        lead();
    }
    for (auto& [link, answer] : out.answers) formation_->answer_join(link, std::move(answer));
}

void Node::propose(std::vector<MetadataCommand> commands, Done done) {
    Bytes bytes;
    for (const MetadataCommand& command : commands)
        ByteWriter(bytes).long_string(encode_metadata(command));
    proposals_.add(++last_proposal_, std::move(bytes));
    proposed_[last_proposal_] = std::move(done);
}

void Node::apply(cluster::LogIndex index, const cluster::ProposedCommand& proposal) {
    proposals_.committed(proposal);
    GroupDisk& disk = disk_.metadata;
    if (index <= disk.applied) return;
    disk.applied = index;
    disk.digest = 31 * disk.digest + std::hash<Bytes>{}(proposal.command);
    world_.check_applied(machine_, {}, disk);
    const auto& marks = topology_.applied().marks;
    const auto last =
        marks.contains(proposal.origin) ? marks.at(proposal.origin) : AppliedLog::Mark{};
    const std::uint64_t expected = proposal.starts == last.starts ? last.number + 1 : 1;
    if (proposal.starts < last.starts || proposal.number != expected) return;
    ByteReader in(proposal.command);
    std::vector<MetadataCommand> commands = read_commands(in, "proposal").value();
    commands.emplace_back(
        NoteApplied{index.value(), proposal.origin, proposal.starts, proposal.number, {}});
    for (MetadataCommand& command : commands) {
        (void)topology_.apply(command);
        if (const auto* const change = std::get_if<ChangeShard>(&command);
            change != nullptr && membership_->leads())
            log(LogLevel::info,
                "shard {}: node {} enters state {}",
                to_text(change->shard),
                to_text(change->node),
                static_cast<int>(change->part));
        disk_.definitions.push_back(std::move(command));
    }
    join_shards();
    if (proposal.origin == self_ && proposal.starts == disk_.state.starts)
        proposed_.extract(proposal.number).mapped()();
}

void Node::lead() {
    if (!membership_->leads_all_members() || !has_joined()) return;
    const std::vector<NodeId> members = membership_->members();
    topology_.for_each_entry([&](const QueueEntry& queue) {
        world_.expect(
            queue.replicated || std::ranges::binary_search(members, queue.home),
            machine_,
            "B: an old member stays until its unreplicated queues are restored");
    });
    const auto& shards = topology_.shards();
    std::vector<MetadataCommand> commands =
        place_shards(shards, members, {}, sharing_.understaffed());
    if (auto found = found_shards(shards, members, world_.random))
        commands.push_back(std::move(*found));
    if (commands.empty() && !is_placing_) commands = sharing_.next_move(shards, members, now());
    if (commands.empty()) return;
    is_placing_ = true;
    propose(std::move(commands), [this] { is_placing_ = false; });
}

void Node::check_member_data() {
    const std::vector<PeerFacts> all = peers();
    if (all.size() + 1 >= ShardPlace::kCopies) {
        const bool was_damaged = !guard_.damage().empty();
        guard_.observe(all, now());
        if (membership_->has_diverged()) {
            guard_.note_diverged(ReplicaGuard::kDefinitions);
            guard_.note_damage("the definitions have diverged", now());
        }
        if (guard_.has_other_identity(all) && predates_repair(topology_))
            guard_.note_damage("the data directory is older than the last repair", now());
        for (const auto& [shard, replica] : replicas_) {
            if (!replica.group->has_diverged()) continue;
            if (!is_out(shard)) guard_.note_diverged(shard);
            guard_.note_damage("a shard has diverged", now());
        }
        if (!was_damaged && !guard_.damage().empty()) {
            machine_.is_hit = true;
            write(LogLevel::error, guard_.damage());
        }
    }
    if (has_disk_alarm() || !guard_.damage().empty())
        for (auto& [shard, replica] : replicas_) hand_over(shard, replica);
    if (has_joined() && guard_.sees_damage(all)) guard_.note_used(find_used_shards(topology_));
    const bool may_go = has_joined() ? guard_.can_be_replaced(all, topology_.shards())
                                     : guard_.can_be_replaced_unjoined(all, topology_.shards());
    if (guard_.take_turn(may_go, all, now())) wants_set_aside_ = true;
}

void Node::broadcast_facts() {
    const auto facts = std::make_shared<ToldFacts>();
    guard_.report(*facts, has_joined() ? std::optional(disk_.commits) : std::nullopt);
    if (has_joined()) facts->dispensable = guard_.find_dispensable(peers(), topology_.shards());
    facts->feature_level = static_cast<std::uint64_t>(kFeatureLevel);
    facts->uptime_ms = world_.now_ms - started_ms_;
    facts->disk_alarm = has_disk_alarm();
    facts->is_copying = is_copying();
    if (has_joined() || membership_->has_diverged())
        facts->complete_shards = guard_.find_complete(shard_status(), topology_.shards(), now());
    for (const Machine& to : world_.machines)
        world_.send(
            machine_, to.port, [from = self_, facts](Node& at) { at.facts_[from] = *facts; });
}

std::vector<std::string> Node::problems() const {
    std::vector<std::string> found;
    if (!guard_.damage().empty()) found.push_back(guard_.damage());
    repair_.add_problems(found);
    return found;
}

std::string Node::describe() const {
    std::string text = fmt::format(
        "{}{}{}; {}",
        has_joined() ? "joined" : "not joined",
        has_disk_alarm() ? ", disk alarm" : "",
        repair_.is_under_way() ? ", repairs" : "",
        fmt::join(problems(), "; "));
    for (const auto& [shard, replica] : replicas_) {
        if (is_out(shard)) continue;
        const ShardPlace& place = topology_.shards().at(shard);
        text += fmt::format(
            "\n    shard {}: {} queues, leader {}, log {}{}:",
            to_text(shard),
            place.queues,
            to_text(replica.group->leader()),
            replica.group->log().last().value(),
            replica.group->has_diverged() ? ", diverged" : "");
        for (const ShardPlace::Member& one : place.members) {
            if (one.part == ShardPart::left) continue;
            text += fmt::format(
                " {}{}{}",
                to_text(one.id),
                one.part == ShardPart::leaves ? " (leaves)" : "",
                one.votes ? "" : " (standby)");
        }
    }
    return text;
}

}  // namespace lvt::broker::repair
