#include "broker/logins/web_url.h"

#include "protocol/base/text.h"

#include <algorithm>

namespace lvt::broker {

namespace {

Bytes origin_of(const UrlParts& url) {
    const Bytes scheme = lower_case(url.scheme);
    const ByteView usual_port = scheme == "https://" ? ":443" : ":80";
    return scheme + lower_case(url.host) + Bytes(url.port.empty() ? usual_port : url.port);
}

/// Resolves a reference without a host. libcurl removes the dot segments.
Bytes resolved_path(ByteView base, ByteView reference) {
    if (reference.starts_with('/')) return Bytes(reference);
    ByteView path = base.substr(0, base.find_first_of("?#"));
    if (!reference.starts_with('?')) path = path.substr(0, path.rfind('/') + 1);
    return Bytes(path.empty() ? "/" : path).append(reference);
}

}  // namespace

std::optional<UrlParts> split_url(ByteView url) {
    constexpr ByteView kSeparator = "://";
    const std::size_t colon = url.find_first_of(":/?#");
    if (colon == ByteView::npos || !url.substr(colon).starts_with(kSeparator)) return std::nullopt;
    const auto take = [&url](std::size_t size) {
        const ByteView part = url.substr(0, size);
        url.remove_prefix(part.size());
        return part;
    };
    const auto authority = [&url] { return url.substr(0, url.find_first_of("/?#")); };
    UrlParts parts;
    parts.scheme = take(colon + kSeparator.size());
    parts.credentials = take(authority().rfind('@') + 1);
    // An IPv6 address has colons within its brackets.
    const std::size_t port = authority().find(':', authority().rfind(']') + 1);
    parts.host = take(std::min(port, authority().size()));
    parts.port = take(authority().size());
    parts.rest = url;
    return parts;
}

std::optional<Bytes> redirect_target(ByteView url, ByteView location) {
    const std::optional<UrlParts> from = split_url(url);
    const auto is_blank = [](char one) { return static_cast<unsigned char>(one) <= ' '; };
    if (!from || location.empty() || std::ranges::any_of(location, is_blank)) return std::nullopt;
    Bytes reference(location.substr(0, location.find('#')));
    if (reference.starts_with("//")) reference.replace(0, 2, from->scheme);
    const Bytes prefix(url.substr(0, url.size() - from->rest.size()));
    const std::optional<UrlParts> to = split_url(reference);
    if (!to) return prefix + resolved_path(from->rest, reference);
    if (origin_of(*to) != origin_of(*from)) return std::nullopt;
    return prefix + resolved_path("", to->rest);
}

}  // namespace lvt::broker
