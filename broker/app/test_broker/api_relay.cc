#include "broker/app/test_broker/api_relay.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <string>

namespace lvt::broker {
namespace {

/// The order is that of http::Verb.
constexpr std::array<std::string_view, 6> kVerbNames{
    "GET", "HEAD", "PUT", "POST", "DELETE", "OPTIONS"};

/// HTTP/1.0 makes the server send the body in one piece, and then close the socket.
std::string relayed_text(const http::Request& request, const std::string& prefix) {
    std::string text = fmt::format(
        "{} {}{} HTTP/1.0\r\nContent-Length: {}\r\n",
        kVerbNames.at(static_cast<std::size_t>(request.verb)),
        request.target.starts_with(prefix) ? "" : prefix,
        request.target,
        request.body.size());
    for (const char* const name : {"authorization", "content-type", "x-reason"})
        if (const std::string_view value = request.header(name); !value.empty())
            text += fmt::format("{}: {}\r\n", name, value);
    return text.append("\r\n").append(request.body);
}

/// Sends the request, and returns everything that arrives until the socket is closed.
std::string exchange_text(int socket, std::string_view request) {
    while (!request.empty()) {
        const ssize_t sent = ::send(socket, request.data(), request.size(), MSG_NOSIGNAL);
        if (sent < 0 && errno != EINTR) break;
        if (sent > 0) request.remove_prefix(static_cast<std::size_t>(sent));
    }
    std::string reply;
    std::array<char, 16 * 1024> buffer{};
    for (;;) {
        const ssize_t size = ::recv(socket, buffer.data(), buffer.size(), 0);
        if (size == 0 || (size < 0 && errno != EINTR)) return reply;
        if (size > 0) reply.append(buffer.data(), static_cast<std::size_t>(size));
    }
}

}  // namespace

http::Verb verb_named(std::string_view name) {
    const auto* const found = std::ranges::find(kVerbNames, name);
    if (found == kVerbNames.end()) return http::Verb::other;
    return static_cast<http::Verb>(found - kVerbNames.begin());
}

std::optional<http::Response> relay_to_api(TestNodes& nodes, const http::Request& request) {
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) return std::nullopt;
    const OwnedFd socket(ends[0]);
    if (!nodes.serve_api(OwnedFd(ends[1]))) return std::nullopt;
    std::string reply =
        exchange_text(socket.get(), relayed_text(request, nodes.config().management.path_prefix));
    const std::size_t head_end = reply.find("\r\n\r\n");
    if (head_end == std::string::npos) return std::nullopt;
    http::Response response;
    response.status = static_cast<unsigned>(std::strtoul(&reply[reply.find(' ')], nullptr, 10));
    constexpr std::string_view kType = "\r\nContent-Type: ";
    if (const std::size_t found = reply.find(kType); found < head_end) {
        const std::size_t begin = found + kType.size();
        response.content_type = reply.substr(begin, reply.find('\r', begin) - begin);
    }
    response.body = std::move(reply.erase(0, head_end + 4));
    return response;
}

}  // namespace lvt::broker
