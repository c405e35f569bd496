#include "tests/simulation/ledger.h"

#include "tests/simulation/story.h"

namespace lvt::broker::sim {

std::uint64_t Ledger::add() {
    entries_[++last_number_] = {};
    return last_number_;
}

Bytes Ledger::body_of(std::uint64_t number) {
    Bytes body = fmt::format("{}{} ", kBodyMark, number);
    body.resize(kBodyBytes, static_cast<char>('A' + number % 26));
    return body;
}

Ledger::Entry& Ledger::tell(std::uint64_t number, std::string_view event) {
    Entry& entry = entries_.at(number);
    entry.story += fmt::format("; {} at {} ms", event, Platform::active()->now.count());
    return entry;
}

void Ledger::sent(std::uint64_t number) { ++tell(number, "sent").sends; }

void Ledger::confirmed(std::uint64_t number) {
    Entry& entry = tell(number, "confirmed");
    entry.confirmed_at = entry.confirmed_at.value_or(Platform::active()->now);
}

std::uint64_t Ledger::delivered(ByteView body, bool is_redelivered, std::uint64_t& last_in_order) {
    const std::vector<std::uint64_t> numbers = numbers_in(body);
    require(
        numbers.size() == 1 && entries_.contains(numbers[0]) && body == body_of(numbers[0]),
        "only what was sent is delivered");
    const std::uint64_t number = numbers[0];
    Entry& entry = tell(number, is_redelivered ? "redelivered" : "delivered");
    const bool is_first = entry.copies == 0;
    if (!entry.is_unsettled || !is_redelivered) ++entry.copies;
    entry.is_unsettled = true;
    if (has_mover) return number;
    require_of(number, entry.copies <= entry.sends, "a message comes once for each send");
    // A message from a connection that has failed can arrive after those of the next one.
    if (is_first && entry.sends == 1 && entry.confirmed_at && !is_redelivered) {
        require_of(number, number > last_in_order, "messages keep their order");
        last_in_order = number;
    }
    return number;
}

void Ledger::settled(std::uint64_t number) { tell(number, "settled").is_unsettled = false; }

void Ledger::exempt(std::uint64_t number) { tell(number, "exempt").is_exempt = true; }

void Ledger::exempt_since(Milliseconds time) {
    for (const auto& [number, entry] : entries_)
        if (entry.confirmed_at.value_or(time) >= time) exempt(number);
}

std::vector<std::uint64_t> Ledger::outstanding() const {
    std::vector<std::uint64_t> numbers;
    for (const auto& [number, entry] : entries_)
        if (entry.confirmed_at && entry.copies == 0 && !entry.is_exempt) numbers.push_back(number);
    return numbers;
}

void Ledger::require_of(std::uint64_t number, bool holds, std::string_view rule) const {
    if (holds) return;
    require(false, fmt::format("{}: message {}{}", rule, number, entries_.at(number).story));
}

}  // namespace lvt::broker::sim
