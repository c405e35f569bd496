#include "broker/core/peer/lent_messages.h"

#include <bit>

namespace lvt::broker {

namespace {

constexpr int kHintBits = 14;
/// 2^64 divided by the golden ratio: it spreads addresses of equal distance evenly.
constexpr std::uint64_t kFibonacciFactor = 0x9e3779b97f4a7c15;

}  // namespace

void LentMessages::add(std::uint64_t number, MessagePtr message) {
    ASSERT(has_room_for(number));
    if (messages_.empty()) first_ = number;
    while (first_ + messages_.size() < number) messages_.push_back(MessagePtr());
    messages_.push_back(std::move(message));
}

MessagePtr LentMessages::take(std::uint64_t number) {
    MessagePtr* const message = find(number);
    return message ? std::move(*message) : MessagePtr();
}

void LentMessages::release_up_to(std::uint64_t number) {
    for (; !messages_.empty() && first_ <= number; ++first_) messages_.pop_front();
}

std::uint16_t& BorrowedMessages::hint_of(const Message& message) {
    const auto address = std::bit_cast<std::uintptr_t>(&message);
    return hints_[(address * kFibonacciFactor) >> (64 - kHintBits)];
}

void BorrowedMessages::add(std::uint64_t number, MessagePtr message) {
    if (!kept_.has_room_for(number)) return;
    if (hints_.empty()) hints_.resize(std::size_t{1} << kHintBits);
    hint_of(*message) = static_cast<std::uint16_t>(number);
    kept_.add(number, std::move(message));
}

std::optional<std::uint64_t> BorrowedMessages::take(const Message& message) {
    if (kept_.messages_.empty()) return std::nullopt;
    const std::uint64_t number =
        kept_.first_ + static_cast<std::uint16_t>(hint_of(message) - kept_.first_);
    MessagePtr* const kept = kept_.find(number);
    if (!kept || kept->get() != &message) return std::nullopt;
    kept->reset();
    return number;
}

}  // namespace lvt::broker
