#include "broker/member/cluster_node.h"

#include "broker/config/host/data_dir.h"
#include "broker/config/values.h"
#include "broker/net/io/socket_address.h"
#include "broker/node/node_memory.h"
#include "broker/node/set_aside.h"
#include "broker/node/standalone.h"
#include "cluster/discovery/node_name.h"
#include "cluster/node/lineage.h"
#include "cluster/node/start_number.h"
#include "protocol/base/text.h"
#include "storage/named_thread.h"

#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <array>

namespace lvt::broker {
namespace {

constexpr std::uint64_t kStatusIntervalMs = 500;
constexpr const char* kPrefix = "cluster_formation.";

std::string value_of(const Config& config, const std::string& key) {
    const auto found = config.cluster_formation.find(key);
    return found == config.cluster_formation.end() ? std::string() : found->second;
}

/// Some mechanism is named, or nodes are.
bool has_discovery(const Config& config) {
    return std::ranges::any_of(config.cluster_formation, [](const auto& one) {
        return one.first == "cluster_formation.peer_discovery_backend" ||
               one.first.starts_with("cluster_formation.classic_config.nodes");
    });
}

std::string host_name() {
    std::array<char, 256> name{};
    if (::gethostname(name.data(), name.size() - 1) != 0) return "localhost";
    return name.data();
}

/// Returns nothing if the listener accepts connections at every address.
std::optional<std::string> bound_host(const Listener& listener) {
    const std::string& name = listener.name();
    const std::string host(trimmed(std::string_view(name).substr(0, name.rfind(':')), "[]"));
    return host == "::" || host == "0.0.0.0" ? std::nullopt : std::optional(host);
}

std::string cluster_name_of(const Config& config) {
    for (const Setting& setting : config.settings)
        if (setting.key == "cluster_name" && setting.source == "default") return {};
    return config.server.cluster_name;
}

}  // namespace

ClusterServer::Node::Node(
    const Config& config, EventLoop& core_loop, const Clock& clock, LogSink& log,
    NodeMemory* memory)
    : config_(config),
      core_loop_(core_loop),
      clock_(clock),
      log_(log),
      memory_(memory),
      secret_(value_of(config, "cluster.secret")),
      cluster_name_(cluster_name_of(config)),
      state_file_(fs_, config.data_dir / "cluster"),
      timer_(loop_, [this] { serve(); }) {}

ClusterServer::Node::~Node() { stop(); }

std::uint64_t ClusterServer::Node::now_ms() const {
    return static_cast<std::uint64_t>(clock_.now().monotonic.count());
}

Result<std::optional<cluster::NodeState>> ClusterServer::Node::load_state() {
    if (!memory_) return state_file_.load();
    if (memory_->cluster_state.empty()) return std::optional<cluster::NodeState>();
    LVT_TRY_ASSIGN(cluster::NodeState state, cluster::NodeState::decode(memory_->cluster_state));
    return std::optional(std::move(state));
}

Result<void> ClusterServer::Node::store_state(ByteView encoded) {
    if (!memory_) return state_file_.store(encoded, hooks_.make_room);
    memory_->cluster_state = encoded;
    return {};
}

void ClusterServer::Node::set_isolated(bool isolated) {
    core_loop_.post([this, isolated] { queue_links_->set_isolated(isolated); });
    loop_.post([this, isolated] {
        transport_->set_isolated(isolated);
        if (isolated) return;
        formation_->greet_soon(now_ms());
        serve();
    });
}

Result<void> ClusterServer::Node::open() {
    if (config_.data_dir.empty() && !memory_)
        return Error{ErrorKind::invalid, "cluster.listener: a broker in memory cannot vote"};
    if (secret_.empty())
        return Error{
            ErrorKind::invalid,
            "cluster.secret: must be set to form a cluster (or RABBITMQ_ERLANG_COOKIE)"};
    LVT_TRY(set_aside_if_due(config_.data_dir, log_));
    LVT_TRY_ASSIGN(std::optional<cluster::NodeState> found, load_state());
    cluster::NodeState state = found.value_or(cluster::NodeState{});
    if (state.id.value() == 0) state.id = choose_member_id(config_.data_dir, random_);
    const bool may_rename = is_only_member(state) && !has_discovery(config_);
    if (state.cluster && state.cluster_name != cluster_name_ && !may_rename)
        return Error{
            ErrorKind::invalid,
            fmt::format(
                "cluster_name: this node belongs to a cluster named '{}'", state.cluster_name)};
    state.starts = cluster::next_start_number(state.starts, clock_.now().wall, random_);
    state.cluster_name = cluster_name_;
    // The ID precedes the new store, so that a later start knows that this store holds nothing.
    if (!found && !memory_ && awaits_new_store(config_.data_dir))
        LVT_TRY(state_file_.store(state.encode()));
    const std::string wanted = value_of(config_, "cluster.listener");
    LVT_TRY(bind(wanted.empty() ? std::to_string(kPeerPort) : wanted));
    if (const cluster::Peer self = identity(state);
        std::max(self.name.size(), self.host.size()) > UINT8_MAX)
        return Error{
            ErrorKind::invalid,
            "node_name: the name with its peer port, and the advertised host, may have 255 bytes"};
    LVT_TRY(make_formation(std::move(state)));
    make_queue_links();
    if (memory_) transport_->set_isolated(memory_->starts_isolated);
    return {};
}

Result<void> ClusterServer::Node::bind(const std::string& wanted) {
    ListenAddress address;
    if (const Expected fault = parse_listen_address(wanted, address); !fault.empty())
        return Error{ErrorKind::invalid, "cluster.listener: " + fault};
    Result<std::shared_ptr<Listener>> listener =
        Listener::bind({address.host, config_.port_to_bind(address.port)}, loop_, clock_, log_);
    if (listener.has_error())
        return Error{
            ErrorKind::invalid, fmt::format("cluster.listener: {}", listener.error().message)};
    listener_ = std::move(*listener);
    LinkTls tls{config_.link_tls.mode, nullptr};
    if (tls.mode != LinkTlsMode::off) {
        auto context = TlsContext::load(config_.link_tls.tls, clock_, log_);
        if (context.has_error()) return std::move(context).error();
        tls.context = tls_ = std::move(context).value();
    }
    transport_ = std::make_unique<PeerTransport>(
        PeerTransport::Options{
            .cluster_name = cluster_name_, .secret = secret_, .tls = std::move(tls)},
        PeerTransport::Hooks{
            [this](std::uint64_t link, cluster::LinkFrame frame) {
                on_frame(link, std::move(frame));
            },
            [this](const std::string& host, NameResolver::Resolved done) {
                resolver_->resolve(host, std::move(done));
            },
            [this](std::uint64_t link) {
                if (end_join_check(link, ClusterOutcome::Kind::alone))
                    return transport_->drop(link, "the target of join_cluster has answered");
                if (inquiries_->owns(link)) return inquiries_->on_open(link);
                queue_links_->take_opened(link);
            },
            [this](std::uint64_t link) {
                if (end_join_check(link, ClusterOutcome::Kind::offline)) return;
                if (inquiries_->owns(link)) return inquiries_->on_closed(link);
                queue_links_->take_closed(link);
            },
            [this](const std::string& host, std::uint16_t port) {
                queue_links_->note_refused(host, port);
                if (formation_->peers().on_refused(host, port)) {
                    // The leader learns at once that this node has lost the member too.
                    formation_->greet_soon(now_ms());
                    publish_status();
                }
                on_probe_refused(host, port);
            }},
        loop_,
        clock_,
        random_,
        log_);
    inquiries_.emplace(
        *transport_,
        [this](cluster::Question question, PeerInquiries::Respond respond) {
            on_question(std::move(question), std::move(respond));
        },
        log_);
    return {};
}

cluster::Peer ClusterServer::Node::identity(const cluster::NodeState& state) const {
    cluster::Peer out{state.id, config_.node_name, {}, listener_->port(), state.starts};
    out.host = bound_host(*listener_).value_or(host_name());
    if (const auto told = discovery::parse_host_port(value_of(config_, "cluster.advertise"))) {
        out.host = told->host;
        if (told->port != 0) out.port = told->port;
    }
    if (out.port != kPeerPort) out.name += fmt::format(":{}", out.port);
    return out;
}

Result<void> ClusterServer::Node::make_formation(cluster::NodeState state) {
    cluster::FormationOptions options;
    options.self = identity(state);
    LVT_TRY(recall_predecessor(state, options));
    // A test broker must not find a real cluster through the environment.
    const auto environment = memory_ ? discovery::StringMap() : process_environment();
    LVT_TRY_ASSIGN(
        discovery::Settings settings,
        discovery::Settings::resolve(
            kPrefix, discovery::formation_settings(), config_.cluster_formation, environment));
    options.size_hint = static_cast<std::uint32_t>(settings.integer("target_cluster_size_hint"));
    options.list_failures_max =
        static_cast<std::uint64_t>(settings.limit("discovery_retry_limit").value_or(0));
    options.list_interval_ms =
        static_cast<std::uint64_t>(settings.integer("discovery_retry_interval"));
    options.list_interval_max_ms = std::max(options.list_interval_max_ms, options.list_interval_ms);
    options.alone = !has_discovery(config_) && options.size_hint < 2;
    HostLookup look_up = resolve_host;
    if (!options.alone) {
        const cluster::Peer& self = options.self;
        auto mechanism = discovery::make_discovery(
            config_.cluster_formation,
            {{to_text(self.id), self.name, self.host, self.port, false},
             environment,
             log_,
             clock_,
             discovery_random_});
        if (mechanism.has_error()) return std::move(mechanism).error();
        if ((*mechanism)->lists_own_address() && !bound_host(*listener_) &&
            value_of(config_, "cluster.advertise").empty())
            options.self.host.clear();
        look_up = (*mechanism)->host_lookup();
        make_cleanup((*mechanism)->reports_all_nodes(), settings);
        discovery_ = std::make_unique<DiscoveryThread>(
            std::move(*mechanism),
            settings.boolean("registration.enabled"),
            [this](discovery::DiscoveryResult<DiscoveryThread::Listing> result) {
                loop_.post([this, result = std::move(result)] { on_listed(result); });
            },
            clock_,
            log_);
        options.marks = discovery_->keeps_marks();
    }
    resolver_.emplace(loop_, std::move(look_up));
    status_.self = options.self.name;
    alone_ = options.alone;
    nodes_wanted_ = options.size_hint;
    proposals_.emplace(state.id, state.starts);
    formation_ = std::make_unique<cluster::Formation>(options, std::move(state), random_);
    log_identity();
    return {};
}

void ClusterServer::Node::log_identity() {
    const cluster::Peer& self = formation_->self();
    log_.log(
        LogLevel::info,
        "cluster: this node is {} ({}), address {}, start {}",
        self.name,
        to_text(self.id),
        self.host.empty() ? "from discovery" : host_and_port(self.host, self.port),
        self.starts);
}

void ClusterServer::Node::on_listed(
    const discovery::DiscoveryResult<DiscoveryThread::Listing>& result) {
    if (result.has_value() && !formation_->has_address() && result->peers.self) {
        formation_->set_address(result->peers.self->host, result->peers.self->port);
        log_identity();
        begin();
    }
    if (result.has_error()) {
        formation_->list_failed(now_ms(), result.error());
    } else if (!formation_->has_address()) {
        formation_->list_failed(now_ms(), discovery::transient("it lists no address of this node"));
    } else {
        std::optional<cluster::ClusterMark> mark;
        if (result->mark) mark = cluster::ClusterMark::parse(*result->mark);
        formation_->listed(now_ms(), result->peers, std::move(mark));
    }
    publish_status();
    serve();
}

void ClusterServer::Node::await_address() {
    formation_->tick(now_ms());
    serve_formation();
    const Milliseconds due(static_cast<std::int64_t>(formation_->deadline_ms()));
    timer_.arm_at_latest(due, clock_.now().monotonic);
}

ClusterNode ClusterServer::Node::node() const {
    return {formation_->self().id, formation_->self().starts};
}

bool ClusterServer::Node::may_hold_definitions() const {
    return alone_ || formation_->state().cluster.has_value();
}

void ClusterServer::Node::start(ClusterHooks hooks, FatalHandler on_fatal) {
    hooks_ = std::move(hooks);
    on_fatal_ = std::move(on_fatal);
    removed_ = formation_->state().removed;
    idle_ = removed_ || (hooks_.idle && !formation_->state().cluster);
    if (discovery_) discovery_->start();
    loop_.post([this] { begin(); });
    thread_ = named_thread(
        "cluster", [this] { run_guarded(loop_, [this](Error error) { fail(error); }); });
}

void ClusterServer::Node::begin() {
    if (!formation_->has_address() && !removed_) return serve();
    listener_->start([this](int fd) { transport_->adopt(fd); });
    if (!has_log_) write_blank_log(false);
    if (removed_) return on_removed();
    if (!idle_) begin_formation();
}

void ClusterServer::Node::begin_stop() {
    if (!stop_began_) stop_began_ = clock_.now().monotonic;
    if (discovery_) discovery_->begin_stop();
}

void ClusterServer::Node::stop() {
    begin_stop();
    const Milliseconds waited = clock_.now().monotonic - *stop_began_;
    if (discovery_)
        discovery_->stop(std::max(DiscoveryThread::kFarewell - waited, Milliseconds{0}));
    // Posting the stop lets the core's last batches go out first.
    loop_.post([this] { loop_.stop(); });
    if (thread_.joinable()) thread_.join();
    if (queue_links_) {
        queue_links_->set_isolated(transport_->is_isolated());
        queue_links_->streams().say_farewell();
    }
    resolver_.reset();
    if (listener_) listener_->close();
}

void ClusterServer::Node::fail(Error error) {
    if (std::exchange(failed_, true)) return;
    loop_.stop();
    if (on_fatal_) on_fatal_(std::move(error));
}

void ClusterServer::Node::on_frame(std::uint64_t link, cluster::LinkFrame frame) {
    if (probe_) return on_probe_frame(link, frame);
    if (idle_ || !has_log_) return;
    if (queue_links_->take_frame(link, frame)) return;
    if (frame.type == cluster::FrameType::question)
        return inquiries_->on_question(link, frame.payload);
    if (frame.type == cluster::FrameType::answer) return inquiries_->on_answer(link, frame.payload);
    if (frame.type == cluster::FrameType::formation) {
        on_formation_frame(link, frame.payload);
    } else if (membership_ && frame.type == cluster::FrameType::lease) {
        auto message = cluster::decode_lease_message(frame.payload);
        if (message.has_error())
            log_.log(LogLevel::warning, "cluster: {}", message.error().message);
        else
            on_lease_message(std::move(*message));
    } else if (membership_) {
        auto message = cluster::decode_message(std::move(frame.payload));
        if (message.has_error())
            log_.log(LogLevel::warning, "cluster: {}", message.error().message);
        else
            membership_->receive(now_ms(), std::move(*message));
    }
    serve();
}

void ClusterServer::Node::on_formation_frame(std::uint64_t link, ByteView payload) {
    const auto message = cluster::decode_formation(payload);
    if (message.has_error())
        return log_.log(LogLevel::warning, "cluster: {}", message.error().message);
    if (stop_if_superseded(*message)) return;
    const auto [host, port] = transport_->dialled(link);
    formation_->receive(now_ms(), {link, host, port}, *message);
}

void ClusterServer::Node::serve() {
    if (!formation_->has_address() && !removed_ && !failed_) return await_address();
    if (!begun_ || serving_ || failed_ || idle_ || awaits_probe() || !has_log_) return;
    serving_ = true;
    formation_->tick(now_ms());
    if (membership_) membership_->tick(now_ms());
    inquiries_->look(now_ms());
    look_around();
    for (bool more = true; more && !failed_;) {
        more = serve_formation();
        if (membership_ && !failed_) more = serve_membership() || more;
        if (membership_ && !failed_) serve_leases();
        if (membership_ && !failed_) more = serve_proposals() || more;
    }
    serving_ = false;
    if (failed_) return;
    if (caught_up_ && !idle_) {
        serve_streams();
        tell_caught_up();
    }
    // Who is silent shows by nothing but the time.
    if (membership_ && now_ms() >= next_status_ms_) publish_status();
    if (idle_) return;
    std::uint64_t due = std::min(formation_->deadline_ms(), departures_.deadline_ms());
    if (membership_) due = std::min({due, membership_->deadline_ms(), proposals_->deadline_ms()});
    due = std::min(due, inquiries_->deadline_ms());
    if (caught_up_ && !told_caught_up_) due = std::min(due, streams_by_ms_);
    const Milliseconds now = clock_.now().monotonic;
    timer_.arm_at_latest(Milliseconds(static_cast<std::int64_t>(due)), now);
}

bool ClusterServer::Node::serve_formation() {
    cluster::FormationOutput out = formation_->take();
    for (const auto& [level, line] : out.log) log_.log(level, "cluster: {}", line);
    if (out.give_up) {
        fail({ErrorKind::invalid, *out.give_up});
        return false;
    }
    if (!out.record.empty()) {
        const Result<void> stored = store_state(out.record);
        if (stored.has_error()) {
            fail(stored.error());
            return false;
        }
        formation_->persisted(now_ms(), out.ticket);
    }
    for (const auto& [to, message] : out.messages) {
        Bytes bytes = cluster::encode_formation(message);
        if (to.link != 0)
            transport_->reply(to.link, cluster::FrameType::formation, std::move(bytes));
        else
            transport_->send(to.host, to.port, cluster::FrameType::formation, std::move(bytes));
    }
    if (out.list && discovery_) discovery_->list();
    if (out.mark) mark_cluster(*out.mark);
    if (out.settled && discovery_)
        discovery_->keep_mark(cluster::ClusterMark::of(*formation_->state().cluster).text());
    if (out.settled && !membership_) make_membership();
    if (membership_)
        for (const auto& [link, peer] : out.joins) membership_->admit(now_ms(), link, peer);
    if (out.book_changed && membership_)
        for (const cluster::Peer& one : formation_->state().book) membership_->note(now_ms(), one);
    if (out.settled || out.book_changed) publish_status();
    serve_departures(out);
    return !out.record.empty() || out.settled || !out.joins.empty();
}

void ClusterServer::Node::send(
    cluster::NodeId to, cluster::FrameType type, storage::Spread message) {
    const std::optional<cluster::Peer> peer = formation_->peers().peer(to);
    if (peer) transport_->send(peer->host, peer->port, type, std::move(message));
}

void ClusterServer::Node::publish_status() {
    next_status_ms_ = now_ms() + kStatusIntervalMs;
    const cluster::NodeState& state = formation_->state();
    ClusterStatus out;
    out.self = formation_->self().name;
    out.self_id = to_text(state.id);
    out.listener = listener_->name();
    out.removed = state.removed;
    out.discovery_error = formation_->discovery_error();
    out.nodes_wanted = nodes_wanted_;
    if (state.cluster && membership_) out.cluster_id = to_text(state.cluster->cluster);
    if (membership_) {
        out.has_diverged = membership_->has_diverged();
        out.leads_all_members = membership_->leads_all_members();
        if (const auto leader = formation_->peers().peer(membership_->leader()))
            out.leader = leader->name;
        for (const cluster::NodeId id : membership_->members()) {
            if (id != state.id) out.others.push_back(id);
            if (formation_->peers().is_linked(id)) out.links.push_back(id);
            const auto peer = formation_->peers().peer(id);
            const auto role = membership_->configuration().role_of(id);
            if (role == cluster::Role::voter) out.voters.push_back(id);
            out.nodes.push_back(
                {to_text(id),
                 peer ? peer->name : to_text(id),
                 peer ? host_and_port(peer->host, peer->port) : std::string(),
                 formation_->peers().is_fresh(id),
                 role == cluster::Role::voter,
                 formation_->facts_of(id)});
        }
    }
    const std::lock_guard lock(status_mutex_);
    status_ = std::move(out);
}

ClusterStatus ClusterServer::Node::status() const {
    const std::lock_guard lock(status_mutex_);
    return status_;
}

// ---- The metadata group: its requests, its log in the journal, and the core's proposals

namespace {

/// Of the record that says that a node knows of no log; those of the group follow.
constexpr std::uint64_t kFirstTicket = 0;
/// How long clients wait for streams to members that answer.
constexpr std::uint64_t kStreamPatienceMs = 3000;

}  // namespace

Result<void> ClusterServer::Node::restore(
    std::optional<cluster::LogStore> log, std::uint64_t applied) {
    applied_at_start_ = cluster::LogIndex{applied};
    has_log_ = log.has_value();
    group_log_ = std::move(log).value_or(cluster::LogStore());
    if (!has_log_ && formation_->state().cluster)
        return Error{
            ErrorKind::corrupt,
            fmt::format(
                "{}: the Raft log is missing, and this node may have voted. Empty the data "
                "directory to join as a new member",
                config_.data_dir.string())};
    return group_log_.finish_replay();
}

/// The node belongs to a cluster: founders begin with the charter's configuration, who joined with nothing.
void ClusterServer::Node::make_membership() {
    const cluster::NodeState& state = formation_->state();
    cluster::LogStore log = std::exchange(group_log_, {});
    const bool blank = log.term() == cluster::Term{} && log.last() == cluster::LogIndex{};
    if (blank && state.cluster->has_founder(state.id)) {
        std::vector<cluster::Member> members;
        for (const cluster::Peer& one : state.cluster->founders)
            members.push_back({one.id, cluster::Role::voter});
        log = cluster::LogStore::bootstrapped(cluster::Configuration(std::move(members)));
    }
    membership_ = std::make_unique<cluster::Membership>(
        state.id,
        static_cast<std::uint32_t>(random_.next()),
        std::move(log),
        cluster::first_term_of(state.starts));
    membership_->start(now_ms(), applied_at_start_);
    membership_->note(now_ms(), formation_->self());
}

void ClusterServer::Node::propose(std::vector<ProposalRequest> proposals) {
    loop_.post([this, proposals = std::move(proposals)]() mutable {
        for (ProposalRequest& one : proposals) proposals_->add(one.number, std::move(one.command));
        serve();
    });
}

void ClusterServer::Node::provide_state(std::uint64_t index, Bytes state) {
    loop_.post([this, index, state = std::move(state)] {
        if (membership_) membership_->provide_state(now_ms(), cluster::LogIndex{index}, state);
        serve();
    });
}

/// The node knows of no log.
void ClusterServer::Node::write_blank_log(bool checkpoint) {
    cluster::LogRecordWriter record;
    record.reset();
    hooks_.store({cluster::kMetadataGroup, kFirstTicket, record.take().join(), checkpoint});
}

void ClusterServer::Node::stored(std::uint64_t ticket) {
    has_log_ = true;
    if (membership_ && ticket > kFirstTicket) membership_->persisted(now_ms(), ticket);
    serve();
}

void ClusterServer::Node::checkpoint() {
    const bool member = formation_->state().cluster && !removed_;
    if (!member) return write_blank_log(true);
    checkpoint_wanted_ = true;
    serve();
}

bool ClusterServer::Node::serve_membership() {
    const bool checkpoint = std::exchange(checkpoint_wanted_, false);
    if (checkpoint) membership_->checkpoint();
    cluster::MembershipOutput out = membership_->take();
    for (const auto& [level, line] : out.log) log_.log(level, "cluster: {}", line);
    if (!out.record.empty())
        hooks_.store({cluster::kMetadataGroup, out.ticket, std::move(out.record), checkpoint});
    for (cluster::Outgoing& one : out.messages)
        send(one.to, cluster::FrameType::group, std::move(one.bytes));
    hand_over(out);
    if (failed_) return false;
    if (out.changed) {
        formation_->set_former(membership_->former());
        formation_->set_cluster(membership_->leader(), membership_->members());
        if (out.removed) formation_->leave();
        for (const auto& [id, peer] : membership_->addresses()) formation_->learn(peer);
        publish_status();
    }
    for (auto& [link, answer] : out.answers) formation_->answer_join(link, std::move(answer));
    return !out.messages.empty() || !out.answers.empty() || out.changed;
}

void ClusterServer::Node::hand_over(cluster::MembershipOutput& out) {
    if (out.installed) {
        const auto state = cluster::Membership::state_of(*out.installed);
        if (state.has_error()) return fail(state.error());
        if (!state->empty()) hooks_.on_installed(out.installed->index.value(), Bytes(*state));
    }
    std::vector<ClusterEntry> entries;
    for (auto& [index, one] : out.commands) {
        proposals_->committed(one);
        entries.push_back(
            {index.value(), one.origin, one.starts, one.number, std::move(one.command)});
    }
    if (!entries.empty()) hooks_.on_committed(std::move(entries));
    if (out.wants_state) hooks_.on_want_state(out.wants_state->value());
    const bool led = std::exchange(leading_, membership_->leads_all_members());
    if (leading_ && (!led || out.changed)) hooks_.on_leading(membership_->members());
    if (membership_->caught_up() && !std::exchange(caught_up_, true))
        streams_by_ms_ = now_ms() + kStreamPatienceMs;
}

// ---- Operators' requests, and members that leave

namespace {

using Kind = ClusterOutcome::Kind;

/// Longer than elections and changes of members take.
constexpr std::uint64_t kDepartureMs = 15'000;
constexpr std::uint64_t kJoinMs = 30'000;
constexpr std::uint64_t kLookIntervalMs = 1000;

Kind kind_of(cluster::Departed how) {
    switch (how) {
        case cluster::Departed::done:
            return Kind::done;
        case cluster::Departed::unknown:
            return Kind::unknown_node;
        case cluster::Departed::running:
            return Kind::running;
        case cluster::Departed::minority:
            return Kind::minority;
        case cluster::Departed::no_leader:
            break;
    }
    return Kind::no_leader;
}

}  // namespace

void ClusterServer::Node::make_cleanup(bool lists_all, const discovery::Settings& settings) {
    cluster::CleanupOptions options;
    options.enabled = std::ranges::any_of(config_.cluster_formation, [](const auto& one) {
        return one.first.starts_with("cluster_formation.node_cleanup.");
    });
    options.only_log_warning = settings.boolean("node_cleanup.only_log_warning");
    options.interval_ms =
        static_cast<std::uint64_t>(settings.integer("node_cleanup.interval")) * 1000;
    // 0 would not wait at all.
    options.interval_ms = std::max<std::uint64_t>(options.interval_ms, 1000);
    options.lists_all = lists_all;
    if (options.enabled)
        log_.log(
            LogLevel::info,
            "cluster: members that are silent for {} s and not listed are {}",
            options.interval_ms / 1000,
            options.only_log_warning || !lists_all ? "warned of" : "removed");
    cleanup_.emplace(options);
}

void ClusterServer::Node::begin_formation() {
    if (removed_ || failed_) return;
    idle_ = false;
    if (formation_->has_address() && !std::exchange(begun_, true)) {
        formation_->start(now_ms());
        probe_previous_address();
    }
    serve();
}

void ClusterServer::Node::set_facts(const std::string& facts, bool at_once) {
    formation_->set_facts(facts);
    if (!at_once) return;
    formation_->greet_soon(now_ms());
    serve();
}

void ClusterServer::Node::hand_leadership_to(cluster::NodeId heir) {
    if (!membership_ || !membership_->leads()) return;
    log_.log(
        LogLevel::warning,
        "cluster: node {} reaches members that this node does not, and is asked to lead",
        to_text(heir));
    membership_->resign(now_ms(), [heir](cluster::NodeId id) { return id == heir; });
    serve();
}

void ClusterServer::Node::resign() {
    if (!membership_) return;
    membership_->resign(now_ms(), [this](cluster::NodeId id) { return is_there(id); });
    serve();
}

bool ClusterServer::Node::is_there(cluster::NodeId id) const {
    return formation_->peers().is_heard(id);
}

std::vector<cluster::NodeId> ClusterServer::Node::members_named(const std::string& node) const {
    std::vector<cluster::NodeId> exact;
    std::vector<cluster::NodeId> with_port;
    for (const cluster::NodeId id : membership_->members()) {
        const auto peer = formation_->peers().peer(id);
        if (to_text(id) == node || (peer && peer->name == node))
            exact.push_back(id);
        else if (peer && peer->name == fmt::format("{}:{}", node, peer->port))
            with_port.push_back(id);
    }
    return exact.empty() ? with_port : exact;
}

void ClusterServer::Node::forget(const std::string& node, Done done) {
    if (!membership_ || removed_) return done({Kind::unknown_node});
    std::optional<cluster::NodeId> found;
    std::set<std::string> names;
    for (const cluster::NodeId id : members_named(node)) {
        if (const auto peer = formation_->peers().peer(id)) names.insert(peer->name);
        // One of two nodes of that name, since one lost its disk, is the one that is lost.
        if (!found || is_there(*found)) found = id;
    }
    if (names.size() > 1) return done({Kind::ambiguous, fmt::format("{}", fmt::join(names, ", "))});
    if (!found) return done({Kind::unknown_node});
    if (is_there(*found)) return done({Kind::running});
    log_.log(LogLevel::info, "cluster: asked to remove {} ({})", node, to_text(*found));
    departures_.ask(now_ms(), *found, kDepartureMs, [found, done = std::move(done)](auto how) {
        done({kind_of(how), to_text(*found)});
    });
    serve();
}

void ClusterServer::Node::leave(Done done) {
    // A member has no Membership while it waits for its address.
    const cluster::NodeState& state = formation_->state();
    const std::size_t members = membership_ ? membership_->members().size() : state.book.size();
    if (removed_ || !state.cluster || members < 2) return done({Kind::done});
    if (!membership_) return done({Kind::no_leader});
    log_.log(LogLevel::info, "cluster: this node leaves");
    departures_.ask(
        now_ms(), formation_->self().id, kDepartureMs, [this, done = std::move(done)](auto how) {
            if (how != cluster::Departed::done) return done({kind_of(how)});
            formation_->leave();
            done({Kind::done});
        });
    serve();
}

void ClusterServer::Node::join(const std::string& target, Done done) {
    const cluster::Peer& self = formation_->self();
    const auto candidate = discovery::parse_candidate(
        target, {to_text(self.id), self.name, self.host, self.port, false});
    if (!candidate) return done({Kind::bad_name});
    if (removed_) return done({Kind::other_cluster});
    if (formation_->peers().is_self(*candidate)) return done({Kind::itself});
    if (formation_->state().cluster) {
        const auto address = formation_->peers().dialled_at(*candidate);
        const bool member = std::ranges::any_of(formation_->state().book, [&](const auto& one) {
            return (one.host == address.host && one.port == address.port) || one.name == target;
        });
        if (member) return done({Kind::already_member});
        if (!membership_ || membership_->members().size() > 1) return done({Kind::other_cluster});
        join_checks_.emplace(transport_->open(address.host, address.port), std::move(done));
        return;
    }
    if (joining_) end_join(Kind::offline);
    joining_ = Joining{std::move(done), now_ms() + kJoinMs, idle_};
    const auto [host, port] = formation_->peers().dialled_at(*candidate);
    formation_->join(now_ms(), host, port);
    begin_formation();
}

bool ClusterServer::Node::end_join_check(std::uint64_t link, Kind kind) {
    const auto check = join_checks_.extract(link);
    if (check) check.mapped()({kind});
    return !check.empty();
}

void ClusterServer::Node::end_join(Kind kind) {
    if (!joining_) return;
    const Joining joining = std::move(*joining_);
    joining_.reset();
    formation_->cancel_join();
    if (kind != Kind::done) idle_ = joining.was_idle;
    joining.done({kind});
}

void ClusterServer::Node::discover(Peers done) {
    if (!discovery_) return done(std::vector<std::string>{});
    discovery_->list_for([this, done = std::move(done)](auto result) {
        loop_.post([this, done, result = std::move(result)] {
            if (result.has_error()) return done(result.error());
            std::vector<std::string> names;
            for (const discovery::Candidate& one : result->candidates) {
                const auto [host, port] = formation_->peers().dialled_at(one);
                names.push_back(one.name.empty() ? host_and_port(host, port) : one.name);
            }
            done(names);
        });
    });
}

void ClusterServer::Node::mark_cluster(const cluster::ClusterMark& mark) {
    discovery_->create_mark(mark.text(), [this](discovery::DiscoveryResult<std::string> result) {
        loop_.post([this, result = std::move(result)] {
            if (result.has_value())
                formation_->marked(now_ms(), cluster::ClusterMark::parse(*result));
            else
                formation_->marked(now_ms(), result.error());
            serve();
        });
    });
}

void ClusterServer::Node::forget_cluster(const std::string& id, Done done) {
    if (!discovery_ || !discovery_->keeps_marks()) return done({Kind::no_marks, {}});
    if (const std::string member = formation_->peers().member_of(id); !member.empty())
        return done({Kind::running, member});
    discovery_->forget_mark(id, [this, id, done = std::move(done)](auto result) {
        loop_.post([this, id, done, result = std::move(result)] {
            if (result.has_error()) return done({Kind::no_service, result.error().message});
            if (*result != id) return done({Kind::other_cluster, *result});
            log_.log(LogLevel::warning, "cluster: {} is declared dead: its mark is removed", id);
            done({Kind::done, {}});
        });
    });
}

/// Before the data of its last member is given up: nobody shall wait for it.
void ClusterServer::Node::dissolve(Done done) {
    const bool last = membership_ && membership_->members().size() == 1;
    if (!last || !discovery_ || !discovery_->keeps_marks()) return done({Kind::done, {}});
    const std::string id = to_text(formation_->state().cluster->cluster);
    discovery_->forget_mark(id, [this, id, done = std::move(done)](auto result) {
        if (result.has_error())
            log_.log(
                LogLevel::warning,
                "cluster: the mark of cluster {} stays, and new nodes wait for it: {}",
                id,
                result.error().message);
        loop_.post([done] { done({Kind::done, {}}); });
    });
}

/// Puts the question to the leader.
void ClusterServer::Node::ask_leader(cluster::NodeId node) {
    const cluster::NodeId leader = membership_->leader();
    if (leader == formation_->self().id || membership_->is_former(node)) {
        departures_.answered(
            node,
            membership_->remove(
                now_ms(), node, node == formation_->self().id, [this](cluster::NodeId id) {
                    return is_there(id);
                }));
        return;
    }
    if (const auto peer = formation_->peers().peer(leader)) formation_->ask_to_remove(*peer, node);
}

void ClusterServer::Node::serve_departures(cluster::FormationOutput& out) {
    for (const cluster::RemoveAnswer& one : out.remove_answers)
        departures_.answered(one.node, one.status);
    for (const auto& one : out.removals) {
        const auto status =
            !membership_
                ? cluster::RemoveStatus::later
                : membership_->remove(
                      now_ms(), one.node, one.asker == one.node, [this](cluster::NodeId id) {
                          return is_there(id);
                      });
        formation_->answer_remove(one.link, one.node, status);
    }
    if (out.settled) end_join(Kind::done);
    if (out.removed) on_removed();
    if (out.replaced && hooks_.on_replaced) hooks_.on_replaced();
}

/// The node has no part in anything any more; its data stays.
void ClusterServer::Node::on_removed() {
    removed_ = true;
    idle_ = true;
    const auto self = formation_->self().id;
    const auto cluster = formation_->state().cluster;
    membership_.reset();
    inquiries_->give_up();
    core_loop_.post([this] { queue_links_->withdraw(); });
    if (discovery_) discovery_->withdraw();
    departures_.answered(self, cluster::RemoveStatus::done);
    log_.log(
        LogLevel::error,
        "cluster: this node ({}) was removed from cluster {} and accepts no clients; 'leveret ctl "
        "reset' makes it a blank node",
        to_text(self),
        cluster ? to_text(cluster->cluster) : "");
    // Whoever sees it removed shall see its app stopped.
    if (hooks_.on_removed) hooks_.on_removed();
    publish_status();
}

/// Every second: who is there, who shall go, who has been gone for long.
void ClusterServer::Node::look_around() {
    const std::uint64_t now = now_ms();
    if (joining_ && now >= joining_->ends_ms) end_join(Kind::offline);
    if (!membership_) return;
    departures_.tick(now, [this](cluster::NodeId node) { ask_leader(node); });
    report_lost_members();
    if (now < next_look_ms_) return;
    next_look_ms_ = now + kLookIntervalMs;
    if (hooks_.wants_facts) hooks_.wants_facts();
    if (!cleanup_ || !cleanup_->enabled()) return;
    if (!membership_->leads()) return cleanup_->rest();
    std::vector<cluster::Cleanup::Member> others;
    for (const cluster::NodeId id : membership_->members()) {
        if (id == formation_->self().id) continue;
        const auto peer = formation_->peers().peer(id);
        others.push_back(
            {id, peer ? peer->name : to_text(id), is_there(id), formation_->peers().heard_by(id)});
    }
    cleanup_->look(now, others);
    cluster::CleanupOutput out = cleanup_->take();
    for (const auto& [level, line] : out.log) log_.log(level, "cluster: {}", line);
    if (out.list)
        discovery_->list_for([this](auto result) {
            loop_.post([this, result = std::move(result)] { on_cleanup_list(result); });
        });
    // A repair removes the old member itself, when it has taken over that member's queues.
    std::erase_if(out.remove, [this](cluster::NodeId old) {
        return std::ranges::any_of(membership_->members(), [&](cluster::NodeId id) {
            return cluster::is_other_identity(id, old) && is_there(id);
        });
    });
    for (const cluster::NodeId id : out.remove)
        departures_.ask(now, id, kDepartureMs, [this, id](cluster::Departed how) {
            if (how != cluster::Departed::done)
                log_.log(LogLevel::warning, "cluster: {} stays a member", to_text(id));
        });
}

void ClusterServer::Node::on_cleanup_list(discovery::DiscoveryResult<discovery::PeerList> result) {
    if (result.has_error()) {
        log_.log(LogLevel::warning, "cluster: discovery failed: {}", result.error().message);
        return cleanup_->list_failed();
    }
    std::vector<std::optional<cluster::NodeId>> who;
    for (const discovery::Candidate& one : result->candidates) {
        who.push_back(formation_->peers().member_at(one));
        if (who.back()) continue;
        const auto [host, port] = formation_->peers().dialled_at(one);
        log_.log(
            LogLevel::info,
            "cluster: discovery names {}, which is not the address of a known member, so no member "
            "is removed",
            host_and_port(host, port));
    }
    cleanup_->listed(who);
}

}  // namespace lvt::broker
