#include "broker/mqtt/node/due_wills.h"

#include "broker/core/api/tables.h"
#include "broker/core/definitions/service_list.h"
#include "broker/core/queue/key_table.h"
#include "broker/mqtt/mapping/message_mapping.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/log_text.h"

namespace lvt::broker::mqtt {
namespace {

/// A client can be back this long before the cluster gives up its old node.
constexpr std::uint64_t kReturnLeadMs = 20'000;

Bytes status_digest(const StoredWill& will) { return digest_of(will.topic + '\0' + will.payload); }

/// A node that stops erases its records within this time, and a client that has moved replaces its own.
constexpr Milliseconds kWillGrace{2'000};
/// A claim is followed by its record within this time.
constexpr Milliseconds kClaimGrace{5'000};
/// A will waits this long for a node that does not say whether it has the client.
constexpr Milliseconds kProbeTimeout{1'000};
/// A test can advance the message clock at any time.
constexpr Milliseconds kWaitingWillCheck{250};
constexpr ClientAddress kWillHolder{DueWills::kLane, {}};

}  // namespace

bool WillSuccessors::has_successor(
    const Queue& table, const StoredWill& will, std::uint64_t epoch, std::uint64_t due_ms) {
    // A will that has only waited for its own delay is not late.
    if (!will.retain || (will.due_ms != 0 && will.delay_s > 0)) return false;
    const Epochs& epochs = epochs_of(table);
    const auto newest = epochs.find(status_digest(will));
    if (newest == epochs.end() || newest->second <= epoch) return false;
    const std::uint64_t noticed_ms = due_ms - std::uint64_t{will.delay_s} * 1000;
    const std::uint64_t lead_ms = will.due_ms == 0 ? kReturnLeadMs : 0;
    return (newest->second >> kWillEpochRandomBits) + lead_ms >= noticed_ms;
}

const WillSuccessors::Epochs& WillSuccessors::epochs_of(const Queue& table) {
    const auto [found, is_new] = tables_.try_emplace(&table);
    Epochs& epochs = found->second;
    if (!is_new) return epochs;
    const KeyTable::Index& index = table.table->index();
    for (auto at = index.lower_bound(kWillKeyPrefix);
         at != index.end() && at->first.starts_with(kWillKeyPrefix);
         ++at) {
        const std::optional<StoredWill> will = StoredWill::decode(at->second->body());
        if (!will || !will->retain || will->due_ms != 0 || own_.is_orphan(*will)) continue;
        std::uint64_t& newest = epochs[status_digest(*will)];
        newest = std::max(newest, at->second->epoch());
    }
    return epochs;
}

void DueWills::on_tick() {
    if (parts_.tables.is_stopping()) return waiting_.clear();
    auto tokens = process_tokens(parts_.topology());
    const bool has_new_orphans = std::exchange(tokens_, tokens) != tokens;
    std::erase_if(tables_, [&](auto& one) {
        const QueueEntry* const table = parts_.session_table(one.first);
        return !table || !table->here;
    });
    is_behind_ = false;
    for (auto& [vhost, table] : tables_)
        if (has_new_orphans) table.seen = 0;
    for (const auto& [vhost, host] : parts_.topology().vhosts()) {
        const QueueEntry* const entry = host->find_queue(kSessionTable);
        if (!entry || !entry->here) continue;
        const Queue* const queue = parts_.led_session_table(vhost);
        if (queue) look_at(vhost, *queue);
        is_behind_ |= !queue;
    }
    WillSuccessors successors(own_);
    for (auto at = waiting_.begin(); at != waiting_.end();)
        at = publish_if_due(at->first, at->second, successors) ? std::next(at) : waiting_.erase(at);
}

std::optional<Milliseconds> DueWills::next_deadline() const {
    if (waiting_.empty() && !is_behind_) return std::nullopt;
    return parts_.now.monotonic + kWaitingWillCheck;
}

void DueWills::hold(const Bytes& key, cluster::NodeId peer) {
    const auto found = waiting_.find(key);
    if (found == waiting_.end()) return;
    found->second.held_until = parts_.now.monotonic + kClaimGrace;
    found->second.holder = peer;
}

void DueWills::end_hold(const Bytes& key, cluster::NodeId peer) {
    const auto found = waiting_.find(key);
    if (found == waiting_.end()) return;
    Waiting& waiting = found->second;
    if (waiting.holder == peer) waiting.held_until = {};
    // The probe may have taken that attempt for a connection.
    if (std::exchange(waiting.has_moved, false)) waiting.has_asked_peers = false;
}

void DueWills::look_at(const Bytes& vhost, const Queue& queue) {
    const Milliseconds now = parts_.now.monotonic;
    Table& table = tables_[vhost];
    if (table.uid != queue.uid || table.served_since != queue.served_since)
        table = {queue.uid, queue.served_since, 0, now + kWillGrace};
    const KeyTable::Entries& entries = queue.table->entries();
    for (auto at = entries.rbegin(); at != entries.rend() && at->seq > table.seen; ++at) {
        if (!at->key().starts_with(kWillKeyPrefix)) continue;
        const std::optional<StoredWill> will = StoredWill::decode(at->body());
        if (!will || (will->due_ms == 0 && !own_.is_orphan(*will))) continue;
        Waiting& waiting = waiting_[ClientName{will->client_id, vhost}.key()];
        if (waiting.epoch != at->epoch()) {
            const bool has_ended = will->due_ms != 0;
            waiting = {
                at->epoch(),
                has_ended ? will->due_ms
                          : parts_.message_ms() + std::uint64_t{will->delay_s} * 1000,
                has_ended ? now : now + kWillGrace};
        }
        if (parts_.is_clustered())
            waiting.not_before = std::max(waiting.not_before, table.settled_at);
    }
    if (!entries.empty()) table.seen = entries.back().seq;
}

bool DueWills::publish_if_due(const Bytes& key, Waiting& waiting, WillSuccessors& successors) {
    const ClientName name = ClientName::of(key);
    if (!tables_.contains(name.vhost)) return false;
    const bool is_due = std::max(waiting.not_before, waiting.held_until) <= parts_.now.monotonic &&
                        waiting.due_ms <= parts_.message_ms();
    const Queue* const queue = is_due ? parts_.led_session_table(name.vhost) : nullptr;
    if (!queue) return true;
    const KeyTable::Entry* const entry = queue->table->find(StoredWill::key_of(name.id));
    if (!entry || entry->epoch() != waiting.epoch) return false;
    if (waiting.is_published || registry_.is_claimed(key)) return true;
    const std::optional<StoredWill> will = StoredWill::decode(entry->body());
    if (!will || (will->due_ms == 0 && !own_.is_orphan(*will))) return false;
    if (parts_.is_clustered() && !std::exchange(waiting.has_asked_peers, true)) {
        ask_peers(key, *will, waiting);
        return true;
    }
    waiting.is_published = true;
    const bool is_back =
        waiting.has_moved || successors.has_successor(*queue, *will, waiting.epoch, waiting.due_ms);
    is_back ? own_.update(name, waiting.epoch, {})
            : publish_if_permitted(key, *will, waiting.epoch);
    return true;
}

void DueWills::ask_peers(const Bytes& key, const StoredWill& will, Waiting& waiting) {
    // The will's own node may still have the connection that has left it.
    std::vector<cluster::NodeId> peers = peers_();
    std::erase(peers, cluster::NodeId(will.node));
    waiting.not_before = parts_.now.monotonic + kProbeTimeout;
    registry_.probe(key, std::move(peers), [this, key, epoch = waiting.epoch](bool is_connected) {
        const auto found = waiting_.find(key);
        if (found == waiting_.end() || found->second.epoch != epoch) return;
        found->second.has_moved = is_connected;
        // A new term of the table may have postponed the will meanwhile.
        if (found->second.not_before <= parts_.now.monotonic + kProbeTimeout)
            found->second.not_before = parts_.now.monotonic;
    });
}

void DueWills::publish_if_permitted(const Bytes& key, const StoredWill& will, std::uint64_t epoch) {
    const ClientName name = ClientName::of(key);
    // Another node's configuration may have allowed a longer topic.
    if (!ShortText::key_of(will.topic, parts_.config)) return own_.update(name, epoch, {});
    registry_.claim(key, kWillHolder, {});
    rights_.check(name, will, [this, key, name, will, epoch](bool is_permitted) {
        if (is_permitted) return publish(key, will, epoch);
        registry_.release(key, kWillHolder);
        own_.update(name, epoch, {});
    });
}

void DueWills::publish(const Bytes& key, const StoredWill& will, std::uint64_t epoch) {
    const ClientName name = ClientName::of(key);
    const MqttConfig& config = parts_.config;
    const auto message_for = [&](ShortView exchange, const std::optional<ShortText>& routing_key) {
        const MappingOptions options{
            .unique_id = will.qos == 2 ? random_unique_id(parts_.random) : 0,
            .is_retained_will = is_table_name(exchange)};
        return message_of(
            parts_.tables.pool(),
            will.packet(),
            exchange,
            routing_key->view(),
            options,
            config,
            parts_.now.wall);
    };
    MessagePtr message =
        message_for(ShortView::asserted(config.exchange), ShortText::key_of(will.topic, config));
    MessagePtr retained;
    if (will.retain)
        retained = message_for(kRetainedTable, ShortText::exact_key_of(will.topic, config));
    parts_.tables.publish_will(
        name.vhost,
        std::move(message),
        std::move(retained),
        [this, key, name, epoch](bool is_accepted) {
            registry_.release(key, kWillHolder);
            // After a stop or the loss of the majority, the table's next leader publishes the will.
            if (!is_accepted &&
                (parts_.tables.is_stopping() || !parts_.led_session_table(name.vhost))) {
                if (const auto found = waiting_.find(key); found != waiting_.end())
                    found->second.is_published = false;
                return;
            }
            if (!is_accepted)
                parts_.log.log(
                    LogLevel::warning,
                    "MQTT: the will of client ID '{}' has not reached all of its queues",
                    log_text(name.id));
            own_.update(name, epoch, {});
        });
}

}  // namespace lvt::broker::mqtt
