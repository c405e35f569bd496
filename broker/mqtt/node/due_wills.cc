#include "broker/mqtt/node/due_wills.h"

#include "broker/core/api/tables.h"
#include "broker/core/queue/key_table.h"
#include "broker/mqtt/mapping/message_mapping.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/log_text.h"

namespace lvt::broker::mqtt {
namespace {

/// A client can be back this long before the cluster gives up its old node.
constexpr std::uint64_t kReturnLeadMs = 20'000;

Bytes status_digest(const StoredWill& will) { return digest_of(will.topic + '\0' + will.payload); }

/// The client of a lost node gets this time to connect again, which drops its will.
constexpr Milliseconds kWillGrace{2'000};
/// A test can advance the message clock at any time.
constexpr Milliseconds kWaitingWillCheck{250};

}  // namespace

bool WillSuccessors::has_successor(
    const Queue& table, const StoredWill& will, std::uint64_t stamp, std::uint64_t due_ms) {
    // A will that has only waited for its own delay is not late.
    if (!will.retain || (will.due_ms != 0 && will.delay_s > 0)) return false;
    const Stamps& stamps = stamps_of(table);
    const auto newest = stamps.find(status_digest(will));
    if (newest == stamps.end() || newest->second <= stamp) return false;
    const std::uint64_t noticed_ms = due_ms - std::uint64_t{will.delay_s} * 1000;
    const std::uint64_t lead_ms = will.due_ms == 0 ? kReturnLeadMs : 0;
    return (newest->second >> kWillStampRandomBits) + lead_ms >= noticed_ms;
}

const WillSuccessors::Stamps& WillSuccessors::stamps_of(const Queue& table) {
    const auto [found, is_new] = tables_.try_emplace(&table);
    Stamps& stamps = found->second;
    if (!is_new) return stamps;
    const KeyTable::Index& index = table.table->index();
    for (auto at = index.lower_bound(kWillKeyPrefix);
         at != index.end() && at->first.starts_with(kWillKeyPrefix);
         ++at) {
        const std::optional<StoredWill> will = StoredWill::decode(at->second->body());
        if (!will || !will->retain || will->due_ms != 0 || own_.is_orphan(*will)) continue;
        std::uint64_t& newest = stamps[status_digest(*will)];
        newest = std::max(newest, at->second->stamp());
    }
    return stamps;
}

void DueWills::on_tick() {
    const bool has_new_orphans = std::exchange(in_service_, parts_.in_service) != parts_.in_service;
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
    if (parts_.tables.is_stopping()) waiting_.clear();
    std::erase_if(
        waiting_, [this](const auto& one) { return !claim_if_due(one.first, one.second); });
    WillSuccessors successors(own_);
    for (const auto& [key, is_admitted] : std::exchange(claims_, {}))
        is_admitted ? judge(key, successors) : registry_.release_own(key);
}

std::optional<Milliseconds> DueWills::next_deadline() const {
    if (waiting_.empty() && !is_behind_) return std::nullopt;
    return parts_.now.monotonic + kWaitingWillCheck;
}

void DueWills::look_at(const Bytes& vhost, const Queue& queue) {
    const Milliseconds now = parts_.now.monotonic;
    Table& table = tables_[vhost];
    if (table.uid != queue.uid || table.served_since != queue.served_since)
        table = {queue.uid, queue.served_since, 0};
    const KeyTable::Entries& entries = queue.table->entries();
    for (auto at = entries.rbegin(); at != entries.rend() && at->seq > table.seen; ++at) {
        if (!at->key().starts_with(kWillKeyPrefix)) continue;
        const std::optional<StoredWill> will = StoredWill::decode(at->body());
        if (!will || (will->due_ms == 0 && !own_.is_orphan(*will))) continue;
        Waiting& waiting = waiting_[ClientName{will->client_id, vhost}.key()];
        if (waiting.stamp != at->stamp()) {
            const bool has_ended = will->due_ms != 0;
            waiting = {
                at->stamp(),
                has_ended ? will->due_ms
                          : parts_.message_ms() + std::uint64_t{will->delay_s} * 1000,
                has_ended ? now : now + kWillGrace};
        }
    }
    if (!entries.empty()) table.seen = entries.back().seq;
}

std::optional<StoredWill> DueWills::find_will(const Bytes& key, std::uint64_t stamp) const {
    const ClientName name = ClientName::of(key);
    const Queue* const queue = parts_.led_session_table(name.vhost);
    const KeyTable::Entry* const entry =
        queue ? queue->table->find(StoredWill::key_of(name.id)) : nullptr;
    return entry && entry->stamp() == stamp ? StoredWill::decode(entry->body()) : std::nullopt;
}

bool DueWills::claim_if_due(const Bytes& key, const Waiting& waiting) {
    const ClientName name = ClientName::of(key);
    if (!tables_.contains(name.vhost)) return false;
    const bool is_due =
        waiting.not_before <= parts_.now.monotonic && waiting.due_ms <= parts_.message_ms();
    if (!is_due || !parts_.led_session_table(name.vhost)) return true;
    const std::optional<StoredWill> will = find_will(key, waiting.stamp);
    if (!will || (will->due_ms == 0 && !own_.is_orphan(*will))) return false;
    if (!waiting.is_published) registry_.claim_if_free(key);
    return true;
}

void DueWills::judge(const Bytes& key, WillSuccessors& successors) {
    const auto found = waiting_.find(key);
    // A connection may have come and gone while the claim was on its way.
    const auto will = found == waiting_.end() || found->second.due_ms > parts_.message_ms()
                          ? std::nullopt
                          : find_will(key, found->second.stamp);
    if (!will) return registry_.release_own(key);
    found->second.is_published = true;
    const std::uint64_t stamp = found->second.stamp;
    const ClientName name = ClientName::of(key);
    const Queue& table = *parts_.led_session_table(name.vhost);
    // Another node's configuration may have allowed a longer topic.
    if (!ShortText::key_of(will->topic, parts_.config) ||
        successors.has_successor(table, *will, stamp, found->second.due_ms))
        return erase(key, stamp);
    rights_.check(name, *will, [this, key, stamp](bool is_permitted) {
        is_permitted ? publish(key, stamp) : erase(key, stamp);
    });
}

void DueWills::erase(const Bytes& key, std::uint64_t stamp) {
    own_.update(ClientName::of(key), stamp, {}, [this, key] { registry_.release_own(key); });
}

void DueWills::give_back(const Bytes& key) {
    if (const auto found = waiting_.find(key); found != waiting_.end())
        found->second.is_published = false;
    registry_.release_own(key);
}

void DueWills::publish(const Bytes& key, std::uint64_t stamp) {
    // The node may have left service while a login backend was asked.
    const std::optional<StoredWill> found = find_will(key, stamp);
    if (!found) return give_back(key);
    const StoredWill& will = *found;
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
        [this, key, name, stamp](bool is_accepted) {
            // After a stop or the loss of the majority, the table's next leader publishes the will.
            if (!is_accepted &&
                (parts_.tables.is_stopping() || !parts_.led_session_table(name.vhost)))
                return give_back(key);
            if (!is_accepted)
                parts_.log.log(
                    LogLevel::warning,
                    "MQTT: the will of client ID '{}' has not reached all of its queues",
                    log_text(name.id));
            erase(key, stamp);
        });
}

}  // namespace lvt::broker::mqtt
