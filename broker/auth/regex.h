// Regex: a regular expression as RabbitMQ has them (Perl's, by PCRE2), over octets. What it costs to look for one grows with the subject alone: neither
// a pattern nor a subject can hold a thread or fill its stack.
//
// PCRE2 may backtrack a few times per byte of the subject. A search that needs more goes to RE2
// (linear_regex.h). If RE2 cannot run the pattern (lookaround, backreferences), the search has no
// result. find_costly() detects most such patterns when they are set.
#pragma once

#include "protocol/base/bytes.h"
#include "protocol/base/result.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>

namespace lvt::broker {

struct RegexOptions {
    bool ignores_case = false;
};

/// Copies share what was compiled. Any thread.
class Regex {
public:
    /// Octets of a pattern.
    static constexpr std::size_t kPatternBytesMax = 64 * 1024;

    /// invalid where it is none, with the reason as the text: "missing closing parenthesis at 3".
    [[nodiscard]] static Result<Regex> parse(ByteView pattern, RegexOptions options = {});

    /// Ways that may be tried in a subject of so many octets.
    static constexpr std::uint32_t ways_max(std::size_t octets) {
        return static_cast<std::uint32_t>(
            std::min(kWaysMin + kWaysAnOctet * std::min(octets, kWaysMax), kWaysMax));
    }

    /// Does some part of the subject match? Nothing where it takes more ways than may be tried.
    [[nodiscard]] std::optional<bool> find_in(ByteView subject) const;

    /// Looks for names, made of what the pattern is made of, in which it takes too long to find out. The first one's length; nothing: there was none.
    [[nodiscard]] std::optional<std::size_t> find_costly() const;

    /// Returns the memory of the pattern and its compiled form. RE2's form is not included.
    [[nodiscard]] std::size_t memory_bytes() const;

private:
    static constexpr std::size_t kWaysMin = 1000;
    static constexpr std::size_t kWaysAnOctet = 50;
    static constexpr std::size_t kWaysMax = 10'000'000;

    struct Compiled;

    explicit Regex(std::shared_ptr<Compiled> compiled) : compiled_(std::move(compiled)) {}

    std::shared_ptr<Compiled> compiled_;
};

}  // namespace lvt::broker
