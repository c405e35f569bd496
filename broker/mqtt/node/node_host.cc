#include "broker/mqtt/node/node_host.h"

#include "broker/core/api/tables.h"
#include "broker/core/topology/topology.h"
#include "broker/mqtt/session/stored_session.h"

#include <boost/json/parse.hpp>

#include <ranges>

namespace lvt::broker::mqtt {
namespace {

/// A member of a cluster ticks at this interval, and a single node only while it has work.
constexpr Milliseconds kTickInterval{500};
/// A client may give a node up that stands still for this long.
constexpr Milliseconds kPauseMin{2'500};

}  // namespace

NodeHost::NodeHost(
    Core& core, const MqttConfig& config, Random& random, LogSink& log, Hooks hooks,
    std::uint32_t first_slot)
    : core_(core),
      hooks_(std::move(hooks)),
      parts_{core, config, random, log, TableClient(first_slot)},
      // Each call of the registry is a turn of its own, so its hooks may call the core.
      registry_(
          core.topology().node(),
          {
              std::bind_front(&NodeHost::notify, this),
              [this](cluster::NodeId peer, Bytes bytes) { core_.relay(peer, std::move(bytes)); },
              [this](const Bytes& key, bool is_admitted) {
                  if (!will_queues_.on_claim(key, is_admitted))
                      due_wills_.on_claim(key, is_admitted);
              },
          }) {
    parts_.notify = [this](const ClientAddress& client, Notice notice) { notify(client, notice); };
    parts_.run = std::bind_front(&NodeHost::run, this);
    parts_.administer = [this](AdminRequest request, std::function<void(const AdminReply&)> done) {
        hooks_.administer(std::move(request), [this, done = std::move(done)](AdminReply reply) {
            run(std::bind_front(done, std::move(reply)));
        });
    };
    arm(Milliseconds(0));
}

void NodeHost::run(std::function<void()> work) {
    hooks_.call([this, work = std::move(work)](Core& /*core*/, Time now) {
        parts_.now = now;
        follow_service();
        work();
        if (due_wills_.has_claims()) arm(now.monotonic);
        if (CommandBatch commands = parts_.tables.take_commands(); !commands.empty())
            hooks_.submit(std::move(commands));
    });
}

void NodeHost::follow_service() {
    const Topology& topology = core_.topology();
    if (std::exchange(followed_index_, topology.applied().index) == topology.applied().index)
        return;
    parts_.in_service = nodes_in_service(topology);
    auto peers = parts_.in_service | std::views::keys | std::ranges::to<std::vector>();
    std::erase(peers, topology.node());
    registry_.set_peers(is_clustered_ ? std::move(peers) : std::vector<cluster::NodeId>());
}

void NodeHost::notify(const ClientAddress& client, Notice notice) const {
    hooks_.give(client.lane, effect_of(client.session, notice));
}

void NodeHost::check_user(Bytes key, ClientAddress client, Bytes user) {
    run([this, name = ClientName::of(key), client, user = std::move(user)] {
        const Bytes queue = session_queue_name(name.id, 1);
        const VirtualHost* const vhost = core_.topology().find_vhost(name.vhost);
        const QueueEntry* const entry = vhost ? vhost->find_queue(queue) : nullptr;
        if (!entry || !entry->persistent) return notify(client, Notice::may_claim);
        const auto stored = std::make_shared<StoredSession>();
        const auto visit = [stored](const Message& record) {
            stored->add(record.routing_key(), record.body());
            return false;
        };
        const auto answer = [this, client, user, stored](bool is_read) {
            if (!is_read) return notify(client, Notice::table_unavailable);
            notify(client, stored->admits(user) ? Notice::may_claim : Notice::foreign_client_id);
        };
        parts_.tables.read(name.vhost, kSessionTable, kSessionRecordKey, queue, visit, answer);
    });
}

void NodeHost::claim(Bytes key, ClientAddress client, Bytes user, bool is_generated) {
    run([this, key = std::move(key), client, user = std::move(user), is_generated] {
        registry_.claim(key, client, user, is_generated);
    });
}

void NodeHost::release(Bytes key, ClientAddress client, std::optional<StoredWill> waiting) {
    run([this, key = std::move(key), client, waiting = std::move(waiting)] {
        own_wills_.finish(
            client, will_rights_.on_end(ClientName::of(key), client, waiting), [this, key, client] {
                registry_.release(key, client);
            });
    });
}

void NodeHost::store_will(Bytes key, ClientAddress client, StoredWill will) {
    run([this, name = ClientName::of(key), client, will = std::move(will)] {
        if (!parts_.live_session(client)) return notify(client, Notice::will_not_stored);
        own_wills_.store(name, client, will_rights_.on_connect(name, client, will));
    });
}

void NodeHost::cancel_will(Bytes key, ClientAddress client) {
    run([this, name = ClientName::of(key), client] {
        if (parts_.live_session(client)) own_wills_.cancel(name, client);
    });
}

void NodeHost::check_group(Bytes key, ClientAddress client, Bytes filter) {
    run([this, key = std::move(key), client, filter = std::move(filter)] {
        // A wave of searches would delay the wills, whose reads wait in the same line.
        constexpr std::size_t kGroupSearchesMax = 16;
        if (group_searches_ >= kGroupSearchesMax) return notify(client, Notice::group_is_kept);
        ++group_searches_;
        const auto has_member = std::make_shared<bool>(false);
        const auto visit = [has_member](const Message& /*entry*/) {
            *has_member = true;
            return false;
        };
        const auto answer = [this, client, has_member](bool is_read) {
            --group_searches_;
            notify(
                client,
                is_read && !*has_member ? Notice::group_is_abandoned : Notice::group_is_kept);
        };
        const Bytes entry = StoredSession::subscription_key(filter);
        parts_.tables.read(
            ClientName::of(key).vhost, kSessionTable, entry, kAnyOwner, visit, answer);
    });
}

void NodeHost::with_tables(std::function<void(ServiceParts&)> work) {
    run([this, work = std::move(work)] { work(parts_); });
}

bool NodeHost::has_paused(Milliseconds since, Milliseconds now) const {
    return is_clustered_ && (now - kPauseMin > last_tick_.load() || resumed_at_.load() > since);
}

void NodeHost::on_effects(EffectBatch& effects) {
    // A std::function must be copyable.
    run([this, batch = std::make_shared<EffectBatch>(std::exchange(effects, {}))] {
        parts_.tables.on_effects(*batch);
        // A write may have made a will due, and a session may be idle now.
        arm(parts_.now.monotonic + kTickInterval);
    });
}

void NodeHost::on_relayed(const Relayed& relayed) {
    run([this, relayed] { registry_.on_relayed(relayed); });
}

void NodeHost::on_change() {
    read_mapping(kVhostsByPort, by_port_);
    read_mapping(kVhostsByCertificate, by_certificate_);
    if (exchange_watch_.look() ||
        (is_clustered_ && nodes_in_service(core_.topology()) != parts_.in_service))
        run([this] { tick(); });
}

void NodeHost::arm(Milliseconds time) {
    if (next_tick_ && *next_tick_ <= time) return;
    next_tick_ = time;
    hooks_.arm(time);
}

void NodeHost::on_timer() {
    run([this] {
        next_tick_.reset();
        tick();
    });
}

void NodeHost::tick() {
    const Milliseconds now = parts_.now.monotonic;
    if (now - kPauseMin > last_tick_.load()) resumed_at_ = now;
    last_tick_ = now;
    registry_.repeat_claims();
    core_.await_relayed(registry_.awaited_peers());
    parts_.tables.close_idle_sessions();
    own_wills_.on_tick();
    will_queues_.on_tick();
    due_wills_.on_tick();
    will_rights_.on_tick();
    exchange_watch_.restore();
    if (const auto due = due_wills_.next_deadline()) arm(*due);
    if (is_clustered_ || own_wills_.needs_tick() || exchange_watch_.has_work() ||
        parts_.tables.has_idle_sessions())
        arm(now + kTickInterval);
}

std::optional<Bytes> NodeHost::mapped_vhost(ByteView parameter, ByteView name) const {
    const std::lock_guard lock(mutex_);
    const auto& vhosts = (parameter == kVhostsByPort ? by_port_ : by_certificate_).vhosts;
    const auto found = vhosts.find(name);
    return found == vhosts.end() ? std::nullopt : std::optional(found->second);
}

void NodeHost::read_mapping(ByteView parameter, Mapping& mapping) {
    const auto& all = core_.topology().global_parameters();
    const auto found = all.find(parameter);
    const ByteView json = found == all.end() ? ByteView() : found->second;
    if (json == mapping.json) return;
    mapping.json = json;
    boost::system::error_code error;
    const boost::json::value value = boost::json::parse(mapping.json, error);
    const std::lock_guard lock(mutex_);
    mapping.vhosts.clear();
    if (!value.is_object()) return;
    for (const auto& entry : value.get_object())
        if (const auto* const vhost = entry.value().if_string())
            mapping.vhosts.emplace(ByteView(entry.key()), ByteView(*vhost));
}

}  // namespace lvt::broker::mqtt
