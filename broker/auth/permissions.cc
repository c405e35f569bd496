#include "broker/auth/permissions.h"

#include <fmt/format.h>

namespace lvt::broker {

namespace {

constexpr char kSampleFiller = '\x01';

/// Returns true if only a dot in the pattern can match kSampleFiller, and if a match stays one when
/// that character is replaced by any other.
bool has_only_plain_syntax(ByteView source) {
    // These are control characters, escapes other than \d \s \w, negated and named classes, groups
    // other than (?:, verbs, and possessive repeats.
    constexpr ByteView kRare =
        R"([\x00-\x1f]|\\(?![dsw])[[:alnum:]]|\[[\^:]|\(\?[^:]|\(\*|[*+?}]\+)";
    return Regex::parse(kRare).value().find_in(source) == false;
}

}  // namespace

std::vector<Bytes> sample_names(ByteView prefix) {
    constexpr std::size_t kNameBytesMax = 255;
    std::vector<Bytes> names{prefix.empty() ? Bytes(1, kSampleFiller) : Bytes(prefix)};
    while (names.back().size() < kNameBytesMax) names.push_back(names.back() + kSampleFiller);
    return names;
}

Result<PermissionPattern> PermissionPattern::parse(ByteView source) {
    PermissionPattern pattern;
    pattern.source_ = Bytes(source);
    if (source.empty() || source == ".*") return pattern;
    Result<Regex> regex = Regex::parse(source);
    if (regex.has_error())
        return Error{
            ErrorKind::invalid,
            fmt::format("'{}' is not a regular expression: {}", source, regex.error().message)};
    pattern.regex_ = std::move(*regex);
    return pattern;
}

Result<PermissionPattern> PermissionPattern::parse_new(ByteView source) {
    auto pattern = parse(source);
    if (pattern.has_error() || !pattern->regex_) return pattern;
    const std::optional<std::size_t> octets = pattern->regex_->find_costly();
    if (!octets) return pattern;
    return Error{
        ErrorKind::invalid,
        fmt::format(
            "'{}' takes too long: in a name of {} bytes more than {} ways to match it are tried; "
            "write it without repeats inside repeats, or without lookaround and references",
            source,
            *octets,
            Regex::ways_max(*octets))};
}

bool PermissionPattern::matches(ByteView name) const {
    if (source_.empty()) return name.empty();
    if (!regex_) return true;
    return regex_->find_in(name).value_or(false);
}

bool PermissionPattern::matches_all_from(ByteView prefix) const {
    return has_only_plain_syntax(source_) &&
           std::ranges::all_of(sample_names(prefix), [this](ByteView one) { return matches(one); });
}

}  // namespace lvt::broker
