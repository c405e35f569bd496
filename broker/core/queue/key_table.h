// KeyTable: the entries of a table (api/tables.h) at its leader. Each is an unsettled message of the
// table's queue. The table copies its bytes, because an old message would pin a whole chunk of its
// MessagePool.
#pragma once

#include "broker/core/message/message.h"
#include "broker/core/queue/memory_share.h"
#include "storage/types.h"

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>

namespace lvt::broker {

class KeyTable {
public:
    struct Entry {
        ShortView key() const { return ShortView::sized(bytes.data(), key_size); }
        ByteView properties() const { return ByteView(bytes).substr(key_size, properties_size); }
        ByteView body() const { return ByteView(bytes).substr(key_size + properties_size); }
        /// Returns the entry's `timestamp`, or 0.
        std::uint64_t stamp() const;
        bool has_expired(std::uint64_t now_ms) const {
            return expiration_ms && published_at_ms + *expiration_ms <= now_ms;
        }

        storage::Seq seq = 0;
        std::uint64_t published_at_ms = 0;
        std::optional<std::uint64_t> expiration_ms;
        std::size_t properties_size = 0;
        std::uint8_t key_size = 0;
        Bytes bytes;
    };
    /// The oldest entry is first.
    using Entries = std::list<Entry>;
    using Index = std::map<ByteView, Entries::iterator>;

    /// This message may be settled when the message `after` is committed.
    struct Obsolete {
        storage::Seq seq = 0;
        storage::Seq after = 0;
        std::uint64_t charge = 0;
        std::uint64_t body_bytes = 0;
    };
    /// This is the progress of a consumer.
    struct Read {
        std::optional<Bytes> last_key;
        bool has_ended = false;
    };

    /// `gauge` counts the memory of the entries, and must outlive the table.
    explicit KeyTable(std::uint64_t& gauge) : gauge_(gauge) {}

    /// Returns how much more memory the table would take with this message.
    std::uint64_t growth_by(const Message& message) const;
    /// Requires that no entry has the message's routing key.
    void add(storage::Seq seq, const Message& message);
    /// Requires that the entry is one of this table.
    void erase(const Entry& entry);
    /// Returns null if the key has no entry.
    const Entry* find(ByteView key) const;
    /// Returns the first accepted entry of any owner with this subscription key, or null.
    const Entry* find_subscription(
        ByteView key, const std::function<bool(const Entry&)>& accepts) const;

    const Entries& entries() const { return entries_; }
    const Index& index() const { return index_; }

    std::deque<Obsolete> obsolete;
    /// The key is Consumer::id. Some of the consumers may be cancelled by now.
    std::unordered_map<std::uint64_t, Read> reads;
    /// A full table searches for dead entries again at this monotonic time.
    std::uint64_t next_sweep_ms = 0;
    /// The log says that the table is full.
    bool has_warned = false;

private:
    struct OwnerLast {
        bool operator()(ByteView left, ByteView right) const;
    };

    std::uint64_t& gauge_;
    MemoryShare memory_;
    Entries entries_;
    Index index_;
    /// These are the keys of subscriptions, so that a group's members are found without a scan.
    std::set<ByteView, OwnerLast> subscriptions_;
};

}  // namespace lvt::broker
