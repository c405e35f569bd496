#include "broker/auth/grants.h"

#include "protocol/base/text.h"

#include <algorithm>

namespace lvt::broker {
namespace {

/// Returns the string that a part of a pattern without `*` stands for.
Bytes literal_of(ByteView part, ByteView vhost) {
    constexpr ByteView kVariable = "{vhost}";
    Bytes literal;
    for (std::size_t at; (at = part.find(kVariable)) != ByteView::npos;) {
        literal.append(percent_decoded(part.substr(0, at), true)).append(vhost);
        part.remove_prefix(at + kVariable.size());
    }
    return literal.append(percent_decoded(part, true));
}

/// The first occurrence of each part is always the best, so the search never backtracks.
bool matches_wildcard(ByteView pattern, ByteView name, ByteView vhost) {
    std::size_t star = pattern.find('*');
    const Bytes first = literal_of(pattern.substr(0, star), vhost);
    if (star == ByteView::npos) return name == first;
    if (!name.starts_with(first)) return false;
    name.remove_prefix(first.size());
    for (;;) {
        pattern.remove_prefix(star + 1);
        star = pattern.find('*');
        const Bytes part = literal_of(pattern.substr(0, star), vhost);
        if (star == ByteView::npos) return name.ends_with(part);
        const std::size_t at = name.find(part);
        if (at == ByteView::npos) return false;
        name.remove_prefix(at + part.size());
    }
}

}  // namespace

bool Grants::opens(ByteView vhost) const {
    const auto covers = [vhost](const Grant& one) {
        return matches_wildcard(one.vhost, vhost, vhost);
    };
    return std::ranges::any_of(configure, covers) || std::ranges::any_of(write, covers) ||
           std::ranges::any_of(read, covers);
}

bool is_granted(
    const std::vector<Grant>& grants, ByteView vhost, ByteView name,
    std::optional<ByteView> routing_key) {
    return std::ranges::any_of(grants, [&](const Grant& one) {
        if (!matches_wildcard(one.vhost, vhost, vhost) || !matches_wildcard(one.name, name, vhost))
            return false;
        return !routing_key ||
               (one.routing_key && matches_wildcard(*one.routing_key, *routing_key, vhost));
    });
}

}  // namespace lvt::broker
