#include "broker/auth/regex_automaton.h"

#include <algorithm>

namespace lvt::broker {

namespace {

std::size_t octet_of_symbol(std::size_t symbol) {
    return symbol < 256 ? symbol : static_cast<unsigned char>('\n');
}

}  // namespace

RegexAutomaton::RegexAutomaton(RegexProgram program)
    : program_(std::move(program)), seen_(program_.steps.size()) {
    asks_for_words_ = std::ranges::any_of(program_.steps, [](const RegexStep& step) {
        return step.kind == RegexStep::Kind::assertion &&
               (step.assertion == RegexStep::Assertion::word_edge ||
                step.assertion == RegexStep::Assertion::inside_or_apart);
    });
    classify();
}

void RegexAutomaton::classify() {
    // Each set cuts the classes in those inside and those outside.
    const auto cut = [this](const OctetSet& set) {
        std::map<std::pair<std::uint16_t, bool>, std::uint16_t> parts;
        for (std::size_t symbol = 0; symbol < kLastBreak; ++symbol) {
            const auto part = std::pair{class_of_[symbol], set.test(symbol)};
            const auto name = static_cast<std::uint16_t>(parts.size());
            class_of_[symbol] = parts.emplace(part, name).first->second;
        }
        classes_ = parts.size();
    };
    if (asks_for_words_) cut(word_octets());
    for (const OctetSet& set : program_.sets) cut(set);
    class_of_[kLastBreak] = static_cast<std::uint16_t>(classes_++);
    class_of_[kEnd] = static_cast<std::uint16_t>(classes_++);
}

bool RegexAutomaton::find_in(ByteView subject) {
    const std::lock_guard lock(mutex_);
    StateId at = keep(State{.steps = {}, .at_begin = true});
    const auto read = [&](std::size_t symbol) {
        const StateId known = ways_[static_cast<std::size_t>(at) * classes_ + class_of_[symbol]];
        at = known == kUnknown ? way_on(at, symbol) : known;
        return at == kFound;
    };
    for (std::size_t i = 0; i < subject.size(); ++i) {
        const bool is_last_break = i + 1 == subject.size() && subject[i] == '\n';
        if (read(is_last_break ? kLastBreak : static_cast<unsigned char>(subject[i]))) return true;
    }
    return read(kEnd);
}

RegexAutomaton::StateId RegexAutomaton::way_on(StateId from, std::size_t symbol) {
    // keep() may throw it away.
    const State state = *states_[static_cast<std::size_t>(from)];
    State next;
    next.behind_word =
        asks_for_words_ && symbol != kEnd && word_octets().test(octet_of_symbol(symbol));
    std::vector<std::uint32_t> open = state.steps;
    open.push_back(program_.start);
    ++round_;
    bool found = false;
    while (!open.empty() && !found) {
        const std::uint32_t index = open.back();
        open.pop_back();
        if (std::exchange(seen_[index], round_) == round_) continue;
        const RegexStep& step = program_.steps[index];
        switch (step.kind) {
            case RegexStep::Kind::match:
                found = true;
                break;
            case RegexStep::Kind::fork:
                open.push_back(step.other);
                open.push_back(step.next);
                break;
            case RegexStep::Kind::assertion:
                if (holds(step.assertion, state, symbol)) open.push_back(step.next);
                break;
            case RegexStep::Kind::octet:
                if (symbol != kEnd && program_.sets[step.other].test(octet_of_symbol(symbol)))
                    next.steps.push_back(step.next);
                break;
        }
    }
    std::ranges::sort(next.steps);
    next.steps.erase(std::unique(next.steps.begin(), next.steps.end()), next.steps.end());
    const StateId to = found ? kFound : keep(std::move(next));
    // Where all was thrown away, `from` is somebody else.
    if (static_cast<std::size_t>(from) < states_.size() &&
        *states_[static_cast<std::size_t>(from)] == state)
        ways_[static_cast<std::size_t>(from) * classes_ + class_of_[symbol]] = to;
    return to;
}

RegexAutomaton::StateId RegexAutomaton::keep(State state) {
    if (const auto known = ids_.find(state); known != ids_.end()) return known->second;
    if (states_.size() >= kStatesMax || ways_.size() + classes_ > kWaysMax) {
        ids_.clear();
        states_.clear();
        ways_.clear();
    }
    const auto id = static_cast<StateId>(states_.size());
    states_.push_back(&ids_.emplace(std::move(state), id).first->first);
    ways_.resize(ways_.size() + classes_, kUnknown);
    return id;
}

bool RegexAutomaton::holds(
    RegexStep::Assertion assertion, const State& state, std::size_t symbol) const {
    const bool before_word = symbol != kEnd && word_octets().test(octet_of_symbol(symbol));
    switch (assertion) {
        case RegexStep::Assertion::begin:
            return state.at_begin;
        case RegexStep::Assertion::end:
            return symbol == kEnd;
        case RegexStep::Assertion::end_of_line:
            return symbol == kEnd || symbol == kLastBreak;
        case RegexStep::Assertion::word_edge:
            return state.behind_word != before_word;
        case RegexStep::Assertion::inside_or_apart:
            return state.behind_word == before_word;
    }
    return false;
}

}  // namespace lvt::broker
