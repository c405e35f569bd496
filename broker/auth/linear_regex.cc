#include "broker/auth/linear_regex.h"

#include <re2/re2.h>

#include <algorithm>
#include <cstdint>
#include <span>
#include <utility>

namespace lvt::broker {

namespace {

/// Limits the compiled pattern together with the states that RE2 caches for it.
constexpr std::int64_t kRe2BytesMax = 1024 * 1024;

struct Respelling {
    ByteView pcre2;
    ByteView re2;
};

/// PCRE2's $ also matches before a final line break, and its \s includes the vertical tab.
constexpr Respelling kOutsideClasses[] = {
    {"$", R"((?:\n?\z))"},
    {R"(\Z)", R"((?:\n?\z))"},
    {R"(\s)", "[[:space:]]"},
    {R"(\S)", "[[:^space:]]"},
    {R"(\e)", R"(\x1b)"},
    {"(?<", "(?P<"}};
constexpr Respelling kInsideClasses[] = {
    {R"(\s)", "[:space:]"}, {R"(\S)", "[:^space:]"}, {R"(\e)", R"(\x1b)"}, {R"(\b)", R"(\x08)"}};

/// Returns the length of the first token of `rest`, and tracks whether a character class is open.
std::size_t token_length(ByteView rest, bool& in_class) {
    const auto through = [rest](ByteView end) {
        const std::size_t at = rest.find(end, 2);
        return at == ByteView::npos ? rest.size() : at + end.size();
    };
    if (rest.starts_with(R"(\Q)")) return through(R"(\E)");
    if (rest.starts_with('\\')) return std::min<std::size_t>(2, rest.size());
    if (in_class) {
        if (rest.starts_with("[:") && through("]") == through(":]")) return through(":]");
        in_class = !rest.starts_with(']');
        return 1;
    }
    in_class = rest.starts_with('[');
    // A bracket at the start of a class is a member of it.
    if (rest.starts_with("[^]")) return 3;
    return rest.starts_with("[]") ? 2 : 1;
}

Bytes in_re2_syntax(ByteView rest) {
    Bytes out;
    bool in_class = false;
    while (!rest.empty()) {
        using Table = std::span<const Respelling>;
        const Table table = in_class ? Table(kInsideClasses) : Table(kOutsideClasses);
        const auto found = std::ranges::find_if(
            table, [rest](const Respelling& one) { return rest.starts_with(one.pcre2); });
        const bool was_in_class = in_class;
        const bool is_kept = found == table.end();
        const std::size_t length = is_kept ? token_length(rest, in_class) : found->pcre2.size();
        // Inside a class, RE2 would take a plain bracket for the start of a POSIX class.
        if (was_in_class && length == 1 && rest.front() == '[') out += '\\';
        out += is_kept ? rest.substr(0, length) : found->re2;
        rest.remove_prefix(length);
    }
    return out;
}

}  // namespace

std::unique_ptr<LinearRegex> LinearRegex::compile(ByteView pattern, bool ignores_case) {
    re2::RE2::Options options;
    options.set_encoding(re2::RE2::Options::EncodingLatin1);
    options.set_case_sensitive(!ignores_case);
    options.set_never_capture(true);
    options.set_log_errors(false);
    options.set_max_mem(kRe2BytesMax);
    auto compiled = std::make_unique<re2::RE2>(in_re2_syntax(pattern), options);
    return compiled->ok() ? std::make_unique<LinearRegex>(std::move(compiled)) : nullptr;
}

bool LinearRegex::is_exact_for(ByteView subject) {
    return std::ranges::all_of(subject, [](char c) { return c >= ' ' && c <= '~'; });
}

LinearRegex::LinearRegex(std::unique_ptr<re2::RE2> compiled) : compiled_(std::move(compiled)) {}

LinearRegex::~LinearRegex() = default;

bool LinearRegex::find_in(ByteView subject) const {
    return re2::RE2::PartialMatch(re2::StringPiece(subject.data(), subject.size()), *compiled_);
}

}  // namespace lvt::broker
