#include "protocol/websocket/upgrade.h"

#include "protocol/base/base64.h"
#include "protocol/base/text.h"
#include "protocol/http/forwarding.h"

#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <fmt/format.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>

namespace lvt::websocket {
namespace {

namespace beast_http = boost::beast::http;
using Request = beast_http::request<beast_http::empty_body>;

constexpr ByteView kBadRequest = "400 Bad Request";
constexpr std::size_t kNonceBytes = 16;

/// Returns whether one of the headers with this name has the token in its list.
bool has_token(const Request& request, beast_http::field name, ByteView token) {
    const auto [first, last] = request.equal_range(name);
    return std::any_of(first, last, [token](const auto& header) {
        return beast_http::token_list(header.value()).exists(token);
    });
}

/// Returns an empty string if OpenSSL offers no SHA-1.
Bytes accept_value(ByteView key) {
    const Bytes input = Bytes(key) + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
    unsigned size = 0;
    if (EVP_Digest(input.data(), input.size(), digest.data(), &size, EVP_sha1(), nullptr) != 1)
        return {};
    return base64_encoded(Bytes(digest.begin(), digest.begin() + size));
}

/// The Host header proves nothing, because a page's own name can resolve to a loopback address.
/// Any page can give itself the origin "null".
bool is_local_origin(ByteView origin) {
    constexpr ByteView kSeparator = "://";
    if (origin == "file://") return true;
    const std::size_t scheme = origin.find(kSeparator);
    if (scheme == ByteView::npos) return false;
    const ByteView authority = origin.substr(scheme + kSeparator.size());
    if (authority.starts_with("[::1]")) return true;
    const ByteView host = authority.substr(0, authority.find(':'));
    if (host == "localhost" || host.ends_with(".localhost")) return true;
    return host.starts_with("127.") && host.find_first_not_of("0123456789.") == ByteView::npos;
}

Upgrade answer_request(const Request& request, const WebSocketOptions& options) {
    using beast_http::field;
    const ByteView target = request.target();
    const ByteView path = target.substr(0, target.find('?'));
    if (path != options.path && path != options.path + '/')
        return refuse_upgrade("404 Not Found", "the path of WebSocket is " + options.path);
    if (request.method() != beast_http::verb::get ||
        !has_token(request, field::upgrade, "websocket") ||
        !has_token(request, field::connection, "upgrade") ||
        request[field::sec_websocket_version] != "13")
        return refuse_upgrade("426 Upgrade Required", "expected an upgrade to WebSocket 13");
    const ByteView key = request[field::sec_websocket_key];
    if (base64_decoded(key).value_or("").size() != kNonceBytes)
        return refuse_upgrade(kBadRequest, "Sec-WebSocket-Key is missing or malformed");
    const auto chosen = std::ranges::find_if(options.subprotocols, [&](const Bytes& name) {
        return has_token(request, field::sec_websocket_protocol, name);
    });
    const bool has_subprotocol = chosen != options.subprotocols.end();
    if (!has_subprotocol && options.requires_subprotocol)
        return refuse_upgrade(kBadRequest, "expected the subprotocol " + options.subprotocols[0]);
    const Bytes accept = accept_value(key);
    if (accept.empty()) return refuse_upgrade("500 Internal Server Error", "SHA-1 is unavailable");
    Bytes response = fmt::format(
        "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
        "Sec-WebSocket-Accept: {}\r\n{}\r\n",
        accept,
        has_subprotocol ? fmt::format("Sec-WebSocket-Protocol: {}\r\n", *chosen) : "");
    const bool is_remote =
        (request.count(field::origin) > 0 && !is_local_origin(request[field::origin])) ||
        std::any_of(request.begin(), request.end(), [](const auto& header) {
            return http::is_header_of_proxy(header.name_string());
        });
    return {{}, std::move(response), Bytes(request[field::authorization]), is_remote};
}

}  // namespace

Upgrade answer_upgrade(ByteView head, const WebSocketOptions& options) {
    beast_http::request_parser<beast_http::empty_body> parser;
    parser.header_limit(static_cast<std::uint32_t>(head.size()) + 1);
    boost::system::error_code error;
    parser.put(boost::asio::buffer(head.data(), head.size()), error);
    if (error || !parser.is_done())
        return refuse_upgrade(kBadRequest, "expected an HTTP request without a body");
    return answer_request(parser.get(), options);
}

Upgrade refuse_upgrade(ByteView status, Bytes reason) {
    Bytes response = fmt::format(
        "HTTP/1.1 {}\r\nConnection: close\r\nSec-WebSocket-Version: 13\r\n"
        "Content-Type: text/plain\r\nContent-Length: {}\r\n\r\n{}\n",
        status,
        reason.size() + 1,
        reason);
    return {std::move(reason), std::move(response)};
}

}  // namespace lvt::websocket
