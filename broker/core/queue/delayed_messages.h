// DelayedMessages holds the messages of an x-delayed-message exchange until they are due. It does
// no I/O and reads no clock.
//
// The messages in memory are sorted by their due time, and the latest can be paged out. Pages may
// overlap in time, so they are merged: a page returns when it has the message that is due next.
// Times are in milliseconds since 1970.
#pragma once

#include "broker/core/queue/consumer.h"

#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace lvt::broker {

class Exchange;
class Repacker;

class DelayedMessages {
public:
    /// The seqs of a page's messages are in [from, to).
    struct Page {
        storage::PageId id;
        storage::Seq from = 0;
        storage::Seq to = 0;
    };

    /// `gauge` counts the bytes in memory, and must outlive this object. With `keeps_order`, no
    /// message is due before one with a lower seq. They must then be added in that order.
    DelayedMessages(Exchange& exchange, std::uint64_t& gauge, bool keeps_order = false)
        : exchange_(exchange), gauge_(gauge), keeps_order_(keeps_order) {}
    ~DelayedMessages();
    DelayedMessages(const DelayedMessages&) = delete;
    DelayedMessages& operator=(const DelayedMessages&) = delete;

    Exchange& exchange() const { return exchange_; }
    /// Returns the number of messages, including those in pages.
    std::uint64_t size() const { return count_; }

    /// A message that was taken stays in memory until other nodes or logs have stored its copies.
    static constexpr std::uint64_t kTransitBytesMax = 1024 * 1024;
    /// Messages are due, but too many bytes are in transit. No more are read until they have left.
    bool stalled = false;

    void add(QueuedMessage entry);
    /// Returns the first message if it is due and in memory.
    std::optional<QueuedMessage> take_due(std::uint64_t now);
    /// Takes out those of these messages that are in memory.
    std::vector<QueuedMessage> take(const std::set<storage::Seq>& seqs);
    /// Returns when there is work again, after take_due() has found none. Returns nothing if the
    /// next step needs a page, or if no message waits.
    std::optional<std::uint64_t> next_check(std::uint64_t now) const;

    /// Takes out the messages that are due last for the page `id`, about `page_bytes` by
    /// Message::charge(). Returns none if it cannot spare `least_bytes`. See awaits_commit().
    std::vector<QueuedMessage> page_out(
        storage::PageId id, std::uint64_t least_bytes, std::uint64_t page_bytes,
        storage::Seq stored_end);
    /// Returns the page that has the first message, if that is due soon.
    std::optional<storage::PageId> wanted_page(std::uint64_t now) const;
    void page_in(storage::PageId id, std::vector<QueuedMessage> entries);
    void repack(Repacker& repacker);
    /// Calls visit(const QueuedMessage&) for each message in memory.
    template <class Visit>
    void for_each_resident(Visit&& visit) const {
        for (const auto& [key, entry] : resident_) visit(entry);
    }
    /// Calls visit(const Page&).
    template <class Visit>
    void for_each_page(Visit&& visit) const {
        for (const auto& [first, page] : pages_) visit(page);
    }

private:
    /// It consists of a message's due time and its seq.
    using Key = std::pair<std::uint64_t, storage::Seq>;

    void keep_order(const QueuedMessage& entry);
    void put(QueuedMessage entry);
    bool begins_with_page() const;
    void charge(const QueuedMessage& entry);
    void discharge(const QueuedMessage& entry);

    Exchange& exchange_;
    std::uint64_t& gauge_;
    const bool keeps_order_;
    /// These are the highest seq and the latest due time that have been added.
    storage::Seq last_seq_ = 0;
    std::uint64_t last_due_ = 0;
    /// From each of these seqs on, no message is due before that time.
    std::map<storage::Seq, std::uint64_t> not_before_;
    std::uint64_t count_ = 0;
    /// This is the time of the latest take_due().
    std::uint64_t now_ = 0;
    std::map<Key, QueuedMessage> resident_;
    std::uint64_t resident_bytes_ = 0;
    /// Each page has the key of its first message.
    std::map<Key, Page> pages_;
};

}  // namespace lvt::broker
