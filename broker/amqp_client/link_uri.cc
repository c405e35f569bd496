#include "broker/amqp_client/link_uri.h"

#include "protocol/base/log_text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace lvt::broker {

namespace {

/// Returns the query without its unknown keys, and records both kinds in `uri`. What looks like a
/// part of a password with an unescaped delimiter stays, so that the URI is rejected.
Bytes known_query(ByteView query, LinkUri& uri) {
    Bytes known;
    std::vector<Bytes> unknown;
    AmqpUrl scratch;
    while (!query.empty()) {
        const ByteView option = query.substr(1, query.find('&', 1) - 1);
        query.remove_prefix(option.size() + 1);
        if (option.empty()) continue;
        const ByteView key = option.substr(0, option.find('='));
        const bool follows_password = std::ranges::count(uri.query_keys, "password") > 0;
        if (set_url_option(key, {}, scratch).has_value() || option.find('@') != ByteView::npos ||
            (follows_password && key == option)) {
            uri.query_keys.emplace_back(key);
            known.append(known.empty() ? "?" : "&").append(option);
        } else {
            unknown.push_back(follows_password ? "a key after password" : log_text(key));
        }
    }
    if (!unknown.empty())
        uri.warning =
            fmt::format("unknown keys of a URI are ignored: {}", fmt::join(unknown, ", "));
    return known;
}

}  // namespace

Result<LinkUri> parse_link_uri(ByteView text) {
    if (text.find("://") != text.rfind("://"))
        return Error{ErrorKind::invalid, "write several URIs as a JSON list"};
    const ByteView address_and_path = text.substr(0, text.find('?'));
    const std::size_t slashes = address_and_path.find("//");
    const ByteView scheme = text.substr(0, slashes == ByteView::npos ? 0 : slashes + 2);
    const ByteView rest = address_and_path.substr(scheme.size());
    const ByteView authority = rest.substr(0, rest.find('/'));
    const ByteView path = rest.substr(authority.size());
    const ByteView query = text.substr(address_and_path.size());
    // Parts of a password with an unescaped delimiter would be shown as the host, the path or a
    // wrong key. So an error quotes nothing that may be a part of one.
    if (path.find('@') != ByteView::npos)
        return Error{
            ErrorKind::invalid, "write '/' as %2F in a password, and '@' as %40 in a path"};
    LinkUri uri;
    Result<AmqpUrl> url = parse_amqp_url(Bytes(address_and_path) + known_query(query, uri));
    if (url.has_error()) {
        if (query.find('@') == ByteView::npos && query.find("password=") == ByteView::npos)
            return std::move(url).error();
        return Error{
            ErrorKind::invalid,
            "its address or a query key is wrong; write '?' as %3F and '&' as %26 in a password"};
    }
    const std::size_t at = authority.rfind('@');
    uri.url = std::move(*url);
    uri.has_user = at != ByteView::npos && at > 0;
    if (uri.url.user.find('\0') != Bytes::npos)
        return Error{ErrorKind::invalid, "its user has a zero byte"};
    uri.has_password = uri.has_user && authority.find(':') < at;
    uri.has_vhost = path.size() > 1;
    const ByteView address = at == ByteView::npos ? authority : authority.substr(at + 1);
    uri.local = address.empty();
    uri.shown = Bytes(scheme).append(address).append(path);
    return uri;
}

Bytes direct_response(const LinkUri& uri) {
    Bytes response = uri.has_user ? uri.url.user : Bytes();
    for (const Bytes& tag : uri.withheld_tags) response.append(1, '\0').append(tag);
    return response;
}

}  // namespace lvt::broker
