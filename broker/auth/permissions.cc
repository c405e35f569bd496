#include "broker/auth/permissions.h"

#include <fmt/format.h>

namespace lvt::broker {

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

}  // namespace lvt::broker
