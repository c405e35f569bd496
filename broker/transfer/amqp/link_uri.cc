#include "broker/transfer/amqp/link_uri.h"

namespace lvt::broker {

Result<LinkUri> parse_link_uri(ByteView text) {
    Result<AmqpUrl> url = parse_amqp_url(text);
    if (url.has_error()) return std::move(url).error();
    const ByteView scheme = text.substr(0, text.find("//") + 2);
    const ByteView rest = text.substr(0, text.find('?')).substr(scheme.size());
    const ByteView authority = rest.substr(0, rest.find('/'));
    const ByteView path = rest.substr(authority.size());
    // A password with an unescaped slash or question mark would be taken for host and path.
    if (path.find('@') != ByteView::npos && authority.find('@') == ByteView::npos)
        return Error{
            ErrorKind::invalid, "write '/' as %2F in a password, and '@' as %40 in a path"};
    const std::size_t at = authority.rfind('@');
    LinkUri uri;
    uri.url = std::move(*url);
    uri.has_user = at != ByteView::npos && at > 0;
    uri.has_password = uri.has_user && authority.find(':') < at;
    uri.has_vhost = path.size() > 1;
    const ByteView address = at == ByteView::npos ? authority : authority.substr(at + 1);
    uri.local = address.empty();
    uri.shown = Bytes(scheme).append(address).append(path);
    return uri;
}

}  // namespace lvt::broker
