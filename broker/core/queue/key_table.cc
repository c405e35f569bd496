#include "broker/core/queue/key_table.h"

#include "broker/core/api/tables.h"
#include "protocol/amqp/properties.h"

namespace lvt::broker {

namespace {

/// This covers the nodes of the list and the indexes, and the gap in the queue's settled runs.
constexpr std::uint64_t kTableEntryBytes = 256;

ByteView without_exchange(const Message& message) {
    return message.head_and_body().substr(message.exchange().size());
}

ByteView without_owner(ByteView key) { return key.substr(key.find('.') + 1); }

bool is_subscription(ByteView key) {
    return without_owner(key).starts_with(kSubscriptionKeyPrefix);
}

}  // namespace

bool KeyTable::OwnerLast::operator()(ByteView left, ByteView right) const {
    return std::pair(without_owner(left), left) < std::pair(without_owner(right), right);
}

std::uint64_t KeyTable::Entry::stamp() const {
    return amqp::Properties(properties()).timestamp().value_or(0);
}

std::uint64_t KeyTable::growth_by(const Message& message) const {
    if (message.body().empty()) return 0;
    const std::uint64_t size = without_exchange(message).size();
    const Entry* const old = find(message.routing_key());
    if (!old) return kTableEntryBytes + size;
    return size > old->bytes.size() ? size - old->bytes.size() : 0;
}

void KeyTable::add(storage::Seq seq, const Message& message) {
    entries_.push_back(
        {seq,
         message.published_at_ms(),
         message.expiration_ms(),
         message.properties().size(),
         static_cast<std::uint8_t>(message.routing_key().size()),
         Bytes(without_exchange(message))});
    const auto added = std::prev(entries_.end());
    index_.emplace(added->key(), added);
    if (is_subscription(added->key())) subscriptions_.emplace(added->key());
    memory_.add(gauge_, kTableEntryBytes + added->bytes.size());
}

void KeyTable::erase(const Entry& entry) {
    memory_.remove(kTableEntryBytes + entry.bytes.size());
    if (is_subscription(entry.key())) subscriptions_.erase(entry.key());
    entries_.erase(index_.extract(entry.key()).mapped());
}

const KeyTable::Entry* KeyTable::find(ByteView key) const {
    const auto found = index_.find(key);
    return found == index_.end() ? nullptr : &*found->second;
}

const KeyTable::Entry* KeyTable::find_subscription(
    ByteView key, const std::function<bool(const Entry&)>& accepts) const {
    // An empty owner sorts before all numbers.
    for (auto at = subscriptions_.lower_bound('.' + Bytes(key));
         at != subscriptions_.end() && without_owner(*at) == key;
         ++at) {
        if (const Entry* const entry = find(*at); accepts(*entry)) return entry;
    }
    return nullptr;
}

}  // namespace lvt::broker
