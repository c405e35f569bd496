#include "broker/member/cluster_node.h"

#include "broker/config/host/data_dir.h"
#include "broker/config/values.h"
#include "broker/net/io/socket_address.h"
#include "broker/node/node_memory.h"
#include "broker/node/set_aside.h"
#include "broker/node/standalone.h"
#include "cluster/discovery/node_name.h"
#include "cluster/node/start_number.h"
#include "protocol/base/text.h"
#include "storage/named_thread.h"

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
    Result<cluster::NodeState> state = cluster::NodeState::decode(memory_->cluster_state);
    if (state.has_error()) return std::move(state).error();
    return std::optional(std::move(*state));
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
    Result<std::optional<cluster::NodeState>> found = load_state();
    if (found.has_error()) return std::move(found).error();
    cluster::NodeState state = found->value_or(cluster::NodeState{});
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
    if (!*found && !memory_ && awaits_new_store(config_.data_dir))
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
    Result<discovery::Settings> settings = discovery::Settings::resolve(
        kPrefix, discovery::formation_settings(), config_.cluster_formation, environment);
    if (settings.has_error()) return std::move(settings).error();
    options.size_hint = static_cast<std::uint32_t>(settings->integer("target_cluster_size_hint"));
    options.list_failures_max =
        static_cast<std::uint64_t>(settings->limit("discovery_retry_limit").value_or(0));
    options.list_interval_ms =
        static_cast<std::uint64_t>(settings->integer("discovery_retry_interval"));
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
        make_cleanup((*mechanism)->reports_all_nodes(), *settings);
        discovery_ = std::make_unique<DiscoveryThread>(
            std::move(*mechanism),
            settings->boolean("registration.enabled"),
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
    } else if (membership_ && frame.type == cluster::FrameType::proposal) {
        membership_->submit(now_ms(), {std::move(frame.payload)});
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
    if (serving_ || failed_ || idle_ || awaits_probe() || !has_log_) return;
    serving_ = true;
    formation_->tick(now_ms());
    if (membership_) membership_->tick(now_ms());
    inquiries_->look(now_ms());
    look_around();
    for (bool more = true; more && !failed_;) {
        more = serve_formation();
        if (membership_ && !failed_) more = serve_membership() || more;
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

}  // namespace lvt::broker
