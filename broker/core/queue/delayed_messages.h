// DelayedMessages: what an x-delayed-message exchange keeps back, taken out of its queue. Pure: time comes in, messages go out.
//
//   soon: in memory, in the order in which it is due | later: in slots of time, the wider the farther they are
//
// What a slot has in memory may go into pages (storage::Scratch). When the time of a slot comes near, its messages move to narrower slots,
// and in the end to what is due soon. Times are wall clock, in milliseconds.
#pragma once

#include "broker/core/queue/consumer.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

namespace lvt::broker {

class Exchange;

class DelayedMessages {
public:
    /// `gauge` counts the octets that are in memory; it must outlive this.
    DelayedMessages(Exchange& exchange, std::uint64_t& gauge)
        : exchange_(exchange), gauge_(gauge) {}
    ~DelayedMessages();
    DelayedMessages(const DelayedMessages&) = delete;
    DelayedMessages& operator=(const DelayedMessages&) = delete;

    Exchange& exchange() const { return exchange_; }
    /// With what is in pages.
    std::uint64_t size() const { return count_; }

    /// A message that was taken stays in memory until other nodes or logs have stored its copies.
    void begin_transit(const Message& message) { transit_bytes_ += message.charge(); }
    void end_transit(const Message& message) {
        transit_bytes_ -= std::min<std::uint64_t>(transit_bytes_, message.charge());
    }
    bool has_room_in_transit() const { return transit_bytes_ < kTransitBytesMax; }
    bool is_idle() const { return count_ == 0 && transit_bytes_ == 0; }
    /// Messages are due and found no room in transit. No more are read until they have left.
    bool stalled = false;

    void add(QueuedMessage entry, std::uint64_t now);
    /// Moves one message whose slot is near. False where there is none, or its page is missing.
    bool move_one(std::uint64_t now);
    /// The first message, if it is due. After move_one() has answered false.
    std::optional<QueuedMessage> take_due(std::uint64_t now);
    /// After both have answered nothing: when there is something to do next. Nothing where a page has to come first, or nothing waits.
    std::optional<std::uint64_t> next_look(std::uint64_t now) const;

    /// Takes out messages for the page `id`, of what is due last: about `page_bytes` of them, by Message::charge(), and at least
    /// `least_bytes`. Nothing where no slot has so much in memory.
    std::vector<QueuedMessage> page_out(
        storage::PageId id, std::uint64_t least_bytes, std::uint64_t page_bytes);
    /// The page that is needed next.
    std::optional<storage::PageId> wanted_page(std::uint64_t now) const;
    void page_in(storage::PageId id, std::vector<QueuedMessage> entries);
    /// Calls visit(storage::PageId).
    template <class Visit>
    void for_each_page(Visit&& visit) const {
        for (const auto& [span, slot] : later_) {
            for (const storage::PageId id : slot.pages) visit(id);
        }
    }

private:
    static constexpr std::uint64_t kTransitBytesMax = 1024 * 1024;

    struct Slot {
        std::vector<QueuedMessage> entries;
        std::uint64_t bytes = 0;
        std::vector<storage::PageId> pages;
    };
    /// Its first millisecond, and how many there are.
    using Span = std::pair<std::uint64_t, std::uint64_t>;

    void put(QueuedMessage entry, std::uint64_t now);
    /// The first slot, where it is near.
    const Slot* near_slot(std::uint64_t now) const;
    void charge(const QueuedMessage& entry);
    void discharge(const QueuedMessage& entry);

    Exchange& exchange_;
    std::uint64_t& gauge_;
    std::uint64_t count_ = 0;
    std::uint64_t transit_bytes_ = 0;
    std::map<std::pair<std::uint64_t, storage::Seq>, QueuedMessage> soon_;
    std::map<Span, Slot> later_;
};

}  // namespace lvt::broker
