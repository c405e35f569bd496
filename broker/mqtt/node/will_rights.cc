#include "broker/mqtt/node/will_rights.h"

#include "broker/auth/backend_outage.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/context/session_state.h"

namespace lvt::broker::mqtt {
namespace {

/// The table's leader publishes a will within this time after it is due.
constexpr std::uint64_t kLateWillMs = 60'000;

bool refuses_will(const AccessAnswer& answer) {
    return !answer.allowed && !is_backend_outage(answer.error);
}

}  // namespace

StoredWill WillRights::on_connect(
    const ClientName& name, const ClientAddress& client, StoredWill will) {
    const SessionState& session = *parts_.live_session(client);
    // A decider may be one that reads the broker's own permissions, and a token has none.
    const bool has_token = session.rights && !session.decider;
    will.follows_permissions = !session.rights || (!has_token && has_permissions(name, will));
    connected_.emplace(name.key(), Author{client, will.follows_permissions, session.decider});
    return will;
}

std::optional<StoredWill> WillRights::on_end(
    const ClientName& name, const ClientAddress& client, std::optional<StoredWill> waiting) {
    const auto [first, end] = connected_.equal_range(name.key());
    const auto found =
        std::find_if(first, end, [&](const auto& one) { return one.second.client == client; });
    if (found == end) return waiting;
    const Author author = std::move(connected_.extract(found).mapped());
    ended_.erase(name.key());
    if (!waiting) return waiting;
    waiting->follows_permissions = author.follows_permissions;
    const std::uint64_t due_ms = parts_.message_ms() + std::uint64_t{waiting->delay_s} * 1000;
    if (author.decider) ended_[name.key()] = {waiting->user, author.decider, due_ms + kLateWillMs};
    return waiting;
}

void WillRights::check(
    const ClientName& name, const StoredWill& will, const std::function<void(bool)>& done) {
    const auto ended = ended_.extract(name.key());
    if (ended.empty() || ended.mapped().user != will.user)
        return done(!will.follows_permissions || has_permissions(name, will));
    const std::shared_ptr<AccessDecider> decider = ended.mapped().decider;
    const AccessQuestion exchange{
        AccessQuestion::Kind::exchange, name.vhost, parts_.config.exchange, Right::write};
    AccessQuestion topic = exchange;
    topic.kind = AccessQuestion::Kind::topic;
    topic.routing_key = ShortText::key_of(will.topic, parts_.config)->view();
    topic.client_id = name.id;
    const AccessDone finish = [this, done](const AccessAnswer& answer) {
        parts_.run([done, is_refused = refuses_will(answer)] { done(!is_refused); });
    };
    decider->ask(exchange, [decider, topic, finish](const AccessAnswer& answer) {
        answer.allowed ? decider->ask(topic, finish) : finish(answer);
    });
}

void WillRights::on_tick() {
    std::erase_if(ended_, [now_ms = parts_.message_ms()](const auto& one) {
        return one.second.until_ms < now_ms;
    });
}

bool WillRights::has_permissions(const ClientName& name, const StoredWill& will) const {
    const Topology& topology = parts_.topology();
    const VirtualHost* const vhost = topology.find_vhost(name.vhost);
    const Principal user{will.user};
    const Bytes& exchange = parts_.config.exchange;
    const ShortText key = *ShortText::key_of(will.topic, parts_.config);
    return vhost && has_right(topology, user, *vhost, Right::write, exchange) &&
           has_topic_right(
               topology.rights_of(user), name.vhost, Right::write, exchange, key.view(), name.id);
}

}  // namespace lvt::broker::mqtt
