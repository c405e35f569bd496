#include "broker/amqp_client/link_uri.h"

#include "cluster/outbound/url.h"
#include "protocol/base/assert.h"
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
    const ByteView query = text.substr(address_and_path.size());
    const std::optional<Url> parts = parse_url(address_and_path);
    // Parts of a password with an unescaped delimiter would be shown as the host, the path or a
    // wrong key. So an error quotes nothing that may be a part of one.
    if (parts && parts->path.contains('@'))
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
    ASSERT(parts);
    uri.url = std::move(*url);
    uri.has_user = parts->password || !parts->user.value_or("").empty();
    if (uri.url.user.find('\0') != Bytes::npos)
        return Error{ErrorKind::invalid, "its user has a zero byte"};
    uri.has_password = parts->password.has_value();
    uri.has_vhost = parts->path.size() > 1;
    uri.local = parts->address.empty();
    uri.shown = fmt::format("{}://{}{}", parts->scheme, parts->address, parts->path);
    return uri;
}

Bytes direct_response(const LinkUri& uri) {
    Bytes response = uri.has_user ? uri.url.user : Bytes();
    for (const Bytes& tag : uri.withheld_tags) response.append(1, '\0').append(tag);
    return response;
}

}  // namespace lvt::broker
