#include "broker/core/queue/key_table.h"

#include "protocol/amqp/properties.h"

namespace lvt::broker {

namespace {

/// This covers the nodes of the list and the index, and the gap in the queue's settled runs.
constexpr std::uint64_t kTableEntryBytes = 256;

ByteView without_exchange(const Message& message) {
    return message.head_and_body().substr(message.exchange().size());
}

}  // namespace

std::uint64_t KeyTable::Entry::epoch() const {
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
    memory_.add(gauge_, kTableEntryBytes + added->bytes.size());
}

void KeyTable::erase(const Entry& entry) {
    memory_.remove(kTableEntryBytes + entry.bytes.size());
    entries_.erase(index_.extract(entry.key()).mapped());
}

const KeyTable::Entry* KeyTable::find(ByteView key) const {
    const auto found = index_.find(key);
    return found == index_.end() ? nullptr : &*found->second;
}

}  // namespace lvt::broker
