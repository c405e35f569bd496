// LentMessages: publishes that both ends of a stream keep until they are answered, by their numbers. A message that goes back to a consumer at
// the publisher's node in that time is named by its number, and its octets cross the link once.
#pragma once

#include "broker/core/message/message.h"
#include "protocol/base/ring.h"

#include <cstdint>
#include <optional>
#include <vector>

namespace lvt::broker {

class LentMessages {
public:
    /// From the first number that is kept to the last. A small message pins its chunk, so few are lent.
    static constexpr std::uint64_t kSpanMax = 4096;

    /// `number` is behind all earlier ones.
    bool has_room_for(std::uint64_t number) const {
        return messages_.empty() || number - first_ < kSpanMax;
    }
    /// Requires room.
    void add(std::uint64_t number, MessagePtr message);
    /// Null: it is not kept. It is not kept afterwards.
    MessagePtr take(std::uint64_t number);
    void release_up_to(std::uint64_t number);

private:
    friend class BorrowedMessages;
    MessagePtr* find(std::uint64_t number) {
        return number - first_ < messages_.size() ? &messages_[number - first_] : nullptr;
    }

    std::uint64_t first_ = 0;
    /// Null: not lent, or taken.
    Ring<MessagePtr> messages_;
};

/// The same at the queue's node, which looks them up by the message.
class BorrowedMessages {
public:
    /// One for which there is no room is passed over.
    void add(std::uint64_t number, MessagePtr message);
    /// Its number; it is not kept afterwards. Nothing for one that is not kept, and seldom for one that is.
    std::optional<std::uint64_t> take(const Message& message);
    void release_up_to(std::uint64_t number) { kept_.release_up_to(number); }

private:
    std::uint16_t& hint_of(const Message& message);

    LentMessages kept_;
    /// By a hash of the address: the low bits of the last number that had it. A message that is kept has its address to itself.
    std::vector<std::uint16_t> hints_;
};

}  // namespace lvt::broker
