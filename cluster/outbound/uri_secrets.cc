#include "cluster/outbound/uri_secrets.h"

#include <algorithm>

namespace lvt {
namespace {

bool starts_uri(ByteView text) {
    constexpr ByteView kSchemes[] = {"amqp://", "amqps://", "http://", "https://"};
    return std::ranges::any_of(kSchemes, [&](ByteView one) { return text.starts_with(one); });
}

/// Returns the text with each URI replaced by `change(uri)`. A URI includes its scheme.
template <class Change>
Bytes with_changed_uris(ByteView text, const Change& change) {
    const std::size_t colon = text.find(':');
    if (!text.contains("://") && text.find_first_of(":@\" ") == colon) return change(text);
    const bool has_quoted_uris = text.find('"') < colon;
    Bytes out;
    for (std::size_t mark = text.find("://"); mark != ByteView::npos; mark = text.find("://")) {
        const std::size_t begin = text.rfind('"', mark) + 1;
        std::size_t end = mark;
        while (end < text.size() && !(has_quoted_uris && text[end] == '"') &&
               !starts_uri(text.substr(end)))
            end += text[end] == '\\' ? 2U : 1U;
        end = std::min(end, text.size());
        out.append(text.substr(0, begin)).append(change(text.substr(begin, end - begin)));
        text.remove_prefix(end);
    }
    return out.append(text);
}

/// Returns the position of the '@' that ends the credentials, or npos. A password with an
/// unescaped '/' or '?' makes the URI invalid, but is a secret nevertheless. So this is the last
/// '@' before the query, and a '?' starts the query only if a key and '=' follow it.
std::size_t end_of_credentials(ByteView uri, std::size_t begin) {
    const ByteView authority = uri.substr(begin, uri.find_first_of("/?", begin) - begin);
    const bool has_at = authority.find('@') != ByteView::npos;
    const std::size_t colon = authority.rfind(':');
    if (!has_at && (colon == ByteView::npos || authority.starts_with('['))) return ByteView::npos;
    std::size_t query = uri.find('?', begin);
    while (query != ByteView::npos && uri.find('=', query) > uri.find('@', query))
        query = uri.find('?', uri.find('@', query));
    const std::size_t at = uri.rfind('@', query);
    if (at != ByteView::npos && at >= begin) return at;
    const ByteView port = authority.substr(colon + 1);
    const bool is_port = !port.empty() && port.find_first_not_of("0123456789") == ByteView::npos;
    return is_port ? ByteView::npos : uri.rfind('@');
}

Bytes hidden_uri(ByteView uri) {
    Bytes out(uri);
    const std::size_t begin = uri.contains("://") ? uri.find("://") + 3 : 0;
    const std::size_t colon = uri.find(':', begin);
    if (const std::size_t at = end_of_credentials(uri, begin); at != ByteView::npos && colon < at)
        out.replace(colon + 1, at - colon - 1, kHiddenPassword);
    for (const ByteView key : {"?password=", "&password="}) {
        for (std::size_t at = out.find(key); at != Bytes::npos; at = out.find(key, at)) {
            at += key.size();
            out.replace(at, out.find('&', at) - at, kHiddenPassword);
        }
    }
    return out;
}

/// Returns true if one of the URI's passwords is the placeholder.
bool has_hidden_password(ByteView uri) {
    const Bytes mask(kHiddenPassword);
    return uri.find(":" + mask + "@") != ByteView::npos ||
           uri.find("password=" + mask) != ByteView::npos;
}

}  // namespace

Bytes hide_passwords(ByteView text) { return with_changed_uris(text, hidden_uri); }

std::optional<Bytes> restore_passwords(ByteView text, ByteView stored) {
    bool complete = true;
    Bytes out = with_changed_uris(text, [&](ByteView uri) {
        if (!has_hidden_password(uri)) return Bytes(uri);
        Bytes found;
        with_changed_uris(stored, [&](ByteView candidate) {
            if (found.empty() && hidden_uri(candidate) == uri) found = candidate;
            return Bytes();
        });
        complete = complete && !found.empty();
        return found;
    });
    if (!complete) return std::nullopt;
    return out;
}

}  // namespace lvt
