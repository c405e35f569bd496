#include "broker/mqtt/node/will_queues.h"

#include "broker/core/api/tables.h"
#include "broker/core/topology/topology.h"
#include "broker/mqtt/mapping/message_mapping.h"

namespace lvt::broker::mqtt {
namespace {

constexpr ByteView kWillQueuePrefix = "mqtt-will-";
/// The queue expires this long after its will.
constexpr std::int64_t kWillQueueSpareMs = 60'000;
/// A will that is due this soon gets no record, because its queue could publish it meanwhile.
constexpr std::uint64_t kWillConversionMs = 2000;

}  // namespace

WillQueues::WillQueues(ServiceParts& parts, OwnWills& own, ClientRegistry& registry)
    : parts_(parts), own_(own), registry_(registry) {
    for (const auto& [vhost_name, vhost] : parts.topology().vhosts()) {
        const auto& queues = vhost->queues();
        for (auto at = queues.lower_bound(kWillQueuePrefix);
             at != queues.end() && at->first.starts_with(kWillQueuePrefix);
             ++at) {
            const QueueEntry& queue = *at->second;
            const auto argument = [&queue](ByteView name) {
                return queue.arguments.find(name).value_or(amqp::FieldValue{});
            };
            const std::int64_t delay_ms = argument("x-message-ttl").integer().value_or(0);
            const auto routing_key = argument("x-dead-letter-routing-key").string();
            if (!routing_key ||
                argument("x-dead-letter-exchange").string() != parts.config.exchange ||
                argument("x-expires").integer() != delay_ms + kWillQueueSpareMs)
                continue;
            const ClientName name{queue.name.substr(kWillQueuePrefix.size()), vhost_name};
            waiting_[name.key()] = {
                queue.uid,
                queue.name,
                Bytes(*routing_key),
                static_cast<std::uint32_t>(delay_ms / 1000)};
        }
    }
}

void WillQueues::on_tick() {
    if (waiting_.empty() || (parts_.is_clustered() && !parts_.core.is_serving(parts_.now))) return;
    std::erase_if(waiting_, [this](const auto& one) {
        const auto& [key, found] = one;
        const QueueEntry* const queue = parts_.topology().find_entry(found.uid);
        if (!queue || !queue->here) return queue == nullptr;
        if (registry_.is_claimed(key)) return read_will(key, found), true;
        claiming_[key] = found;
        registry_.claim_if_free(key);
        return true;
    });
}

bool WillQueues::on_claim(const Bytes& key, bool is_admitted) {
    auto claimed = claiming_.extract(key);
    if (claimed.empty()) return false;
    claimed.mapped().is_claimed = is_admitted;
    parts_.run([this, key, found = claimed.mapped()] {
        if (!found.is_claimed) registry_.release_own(key);
        read_will(key, found);
    });
    return true;
}

void WillQueues::read_will(const Bytes& key, const Found& found) {
    const ClientName name = ClientName::of(key);
    const auto convert = [this, key, found, name](const AdminReply& reply) {
        if (!reply.seen || reply.seen->messages.size() != 1 ||
            !has_original_properties(*reply.seen->messages.front().message))
            return finish(key, found, false);
        // Another holder of the claim has connected since, which ends the will.
        if (!found.is_claimed) return finish(key, found, true);
        const Message& message = *reply.seen->messages.front().message;
        const MessageTraits traits = traits_of(message);
        const ShortText topic =
            ShortText::topic_of(ShortView::cut(found.routing_key), parts_.config);
        StoredWill will{
            .client_id = name.id,
            .topic =
                Bytes(traits.dotted_topic.empty() ? ByteView(topic.view()) : traits.dotted_topic),
            .payload = Bytes(message.body()),
            .qos = traits.qos,
            .delay_s = found.delay_s,
            .due_ms = message.published_at_ms() + std::uint64_t{found.delay_s} * 1000};
        if (will.due_ms <= parts_.message_ms() + kWillConversionMs)
            return finish(key, found, false);
        append_mqtt_properties(will.properties, message, parts_.config, parts_.now.wall);
        store_unless_replaced(key, found, will);
    };
    parts_.administer(PeekMessages{.vhost = name.vhost, .queue = found.queue, .count = 2}, convert);
}

/// A record that exists is newer, or comes from a conversion that a crash has interrupted.
void WillQueues::store_unless_replaced(
    const Bytes& key, const Found& found, const StoredWill& will) {
    const ClientName name = ClientName::of(key);
    const auto exists = std::make_shared<bool>(false);
    const auto visit = [exists](const Message& /*record*/) {
        *exists = true;
        return false;
    };
    const auto go_on = [this, key, found, will, name, exists](bool is_read) {
        if (!is_read || *exists) return finish(key, found, is_read);
        own_.write(
            name, will, [this, key, found](bool is_stored) { finish(key, found, is_stored); });
    };
    parts_.tables.read(name.vhost, kSessionTable, StoredWill::key_of(name.id), {}, visit, go_on);
}

void WillQueues::finish(const Bytes& key, const Found& found, bool deletes) {
    const auto release = [this, key, is_claimed = found.is_claimed](const AdminReply& /*reply*/) {
        if (is_claimed) registry_.release_own(key);
    };
    if (!deletes) return release({});
    const DeleteQueue deletion{ClientName::of(key).vhost, found.queue, found.uid};
    parts_.administer(ChangeDefinitions{{deletion}, {}}, release);
}

}  // namespace lvt::broker::mqtt
