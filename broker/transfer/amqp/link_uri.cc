#include "broker/transfer/amqp/link_uri.h"

namespace lvt::broker {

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
    Result<AmqpUrl> url = parse_amqp_url(text);
    if (url.has_error()) {
        if (query.find('@') == ByteView::npos && query.find("password=") == ByteView::npos)
            return std::move(url).error();
        return Error{
            ErrorKind::invalid,
            "its address or a query key is wrong; write '?' as %3F and '&' as %26 in a password"};
    }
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
