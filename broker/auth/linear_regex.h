// LinearRegex matches a PCRE2 pattern with RE2, in time that is linear in the subject's length.
#pragma once

#include "protocol/base/bytes.h"

#include <memory>

namespace re2 {
class RE2;
}  // namespace re2

namespace lvt::broker {

/// Any thread may use it.
class LinearRegex {
public:
    /// `pattern` must be valid for PCRE2 and have no backreference. Returns null if RE2 cannot run
    /// it, for example because it has lookaround or atomic groups, or is too large.
    [[nodiscard]] static std::unique_ptr<LinearRegex> compile(ByteView pattern, bool ignores_case);
    /// Returns whether find_in() is certain to agree with PCRE2 on this subject. The libraries
    /// differ on the case of non-ASCII bytes, on \v, and on anchors beside a line break.
    [[nodiscard]] static bool is_exact_for(ByteView subject);

    explicit LinearRegex(std::unique_ptr<re2::RE2> compiled);
    ~LinearRegex();

    /// Returns whether some part of the subject matches.
    [[nodiscard]] bool find_in(ByteView subject) const;

private:
    std::unique_ptr<re2::RE2> compiled_;
};

}  // namespace lvt::broker
