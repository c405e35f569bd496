#include "broker/logins/reply_cache.h"

#include <algorithm>

namespace lvt::broker {

std::size_t ReplyCache::Entry::size() const {
    constexpr std::size_t kNodeBytes = 96;
    std::size_t bytes = sizeof(Entry) + kNodeBytes + key.capacity() + reply.reason.size() +
                        reply.account.user.size() + reply.account.dn.size() +
                        reply.account.bind_name.size();
    for (const Bytes& tag : reply.account.tags) bytes += sizeof(Bytes) + tag.size();
    return bytes;
}

const ServiceReply* ReplyCache::find(ByteView key, Milliseconds now) const {
    const auto found = by_key_.find(key);
    const bool is_valid = found != by_key_.end() && now < found->second->expires;
    return is_valid ? &found->second->reply : nullptr;
}

void ReplyCache::put(
    Bytes key, ServiceReply reply, Milliseconds now,
    std::optional<std::weak_ptr<const void>> owner) {
    constexpr std::uint64_t kPutsPerSweep = 512;
    erase(key);
    if (++puts_ % kPutsPerSweep == 0) drop_orphans();
    const Milliseconds expires = now + lifetime_;
    const auto added = entries_.insert(
        entries_.end(),
        {std::move(key), std::move(reply), expires, expires + grace_, std::move(owner)});
    by_key_.emplace(added->key, added);
    bytes_ += added->size();
    while (!entries_.empty() && (bytes_ > bytes_max_ || entries_.front().grace_ends <= now))
        drop(entries_.begin());
}

bool ReplyCache::extend(ByteView key, Milliseconds now) {
    const auto found = by_key_.find(key);
    if (found == by_key_.end()) return false;
    Entry& entry = *found->second;
    if (entry.reply.verdict != ServiceReply::Verdict::allow || entry.grace_ends <= now)
        return false;
    entry.expires = std::min(now + lifetime_, entry.grace_ends);
    return true;
}

void ReplyCache::erase(ByteView key) {
    if (const auto found = by_key_.find(key); found != by_key_.end()) drop(found->second);
}

void ReplyCache::clear() {
    by_key_.clear();
    entries_.clear();
    bytes_ = 0;
}

void ReplyCache::drop_orphans() {
    for (auto next = entries_.begin(); next != entries_.end();) {
        const auto entry = next++;
        if (entry->owner && entry->owner->expired()) drop(entry);
    }
}

void ReplyCache::drop(std::list<Entry>::iterator entry) {
    bytes_ -= entry->size();
    by_key_.erase(entry->key);
    entries_.erase(entry);
}

}  // namespace lvt::broker
