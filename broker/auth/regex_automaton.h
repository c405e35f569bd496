// RegexAutomaton: looks for a regular expression in time that grows with the subject alone, whatever the pattern.
//
// All ways that a match could go are followed at once: a state is the set of steps that may come next. A state's way on is worked out when it is first gone
// and kept, so that an octet mostly costs one look into a table.
#pragma once

#include "broker/auth/regex_program.h"
#include "protocol/base/bytes.h"

#include <array>
#include <cstdint>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

namespace lvt::broker {

/// Any thread.
class RegexAutomaton {
public:
    explicit RegexAutomaton(RegexProgram program);

    /// Does some part of the subject match?
    [[nodiscard]] bool find_in(ByteView subject);

private:
    using StateId = std::int32_t;
    static constexpr StateId kUnknown = -1;
    static constexpr StateId kFound = -2;
    /// What is kept is thrown away when there is more of it.
    static constexpr std::size_t kStatesMax = 1000;
    static constexpr std::size_t kWaysMax = 64 * 1024;

    /// What is read: octets, a line break that is the subject's last octet, its end.
    static constexpr std::size_t kLastBreak = 256;
    static constexpr std::size_t kEnd = 257;
    static constexpr std::size_t kSymbols = 258;

    struct State {
        /// In order. The start is always among what may come next.
        std::vector<std::uint32_t> steps;
        bool at_begin = false;
        bool behind_word = false;

        // NOLINTNEXTLINE(modernize-use-nullptr): clang-tidy 14 misreads a defaulted comparison.
        auto operator<=>(const State&) const = default;
    };

    void classify();
    StateId way_on(StateId from, std::size_t symbol);
    StateId keep(State state);
    bool holds(RegexStep::Assertion assertion, const State& state, std::size_t symbol) const;

    const RegexProgram program_;
    /// Some step asks whether it stands at the edge of a word.
    bool asks_for_words_ = false;
    /// Symbols that no step tells apart are of one class.
    std::array<std::uint16_t, kSymbols> class_of_{};
    std::size_t classes_ = 1;

    std::mutex mutex_;
    // Guarded by mutex_.
    std::map<State, StateId> ids_;
    std::vector<const State*> states_;  // by id; in ids_
    std::vector<StateId> ways_;         // by id and class
    std::vector<std::uint64_t> seen_;   // by step: the last round that came by it
    std::uint64_t round_ = 0;
};

}  // namespace lvt::broker
