#include "cluster/outbound/address.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <memory>
#include <system_error>

namespace lvt {
namespace {

using AddressList = std::unique_ptr<addrinfo, void (*)(addrinfo*)>;

Result<AddressList> look_up(const std::string& host, int flags) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = flags;
    addrinfo* first = nullptr;
    if (const int code = ::getaddrinfo(host.c_str(), nullptr, &hints, &first))
        return Error{ErrorKind::io, ::gai_strerror(code)};
    return AddressList(first, ::freeaddrinfo);
}

template <class Native>
SocketAddress socket_address_of(const Native& native) {
    SocketAddress out{.size = sizeof native};
    std::memcpy(&out.storage, &native, sizeof native);
    return out;
}

/// Without a timeout, the socket does not block.
OwnedFd connected_socket(std::string_view address, std::uint16_t port, const timeval* timeout) {
    const std::optional<SocketAddress> target = SocketAddress::of(address, port);
    errno = EINVAL;
    if (!target) return {};
    const int type = SOCK_STREAM | SOCK_CLOEXEC | (timeout ? 0 : SOCK_NONBLOCK);
    OwnedFd socket(::socket(target->family(), type, 0));
    if (socket.get() < 0) return socket;
    if (timeout) ::setsockopt(socket.get(), SOL_SOCKET, SO_SNDTIMEO, timeout, sizeof *timeout);
    if (::connect(socket.get(), target->get(), target->size) == 0) return socket;
    if (errno == EINPROGRESS && !timeout) return socket;
    const int reason = errno == EINPROGRESS ? ETIMEDOUT : errno;
    socket = OwnedFd();
    errno = reason;
    return {};
}

}  // namespace

bool is_address(std::string_view host) {
    return !host.contains('%') && SocketAddress::of(host, 0).has_value();
}

std::optional<SocketAddress> SocketAddress::of(std::string_view address, std::uint16_t port) {
    if (address.contains('\0')) return std::nullopt;
    sockaddr_in v4{.sin_family = AF_INET, .sin_port = htons(port)};
    if (::inet_pton(AF_INET, std::string(address).c_str(), &v4.sin_addr) == 1)
        return socket_address_of(v4);
    sockaddr_in6 v6{.sin6_family = AF_INET6, .sin6_port = htons(port)};
    const std::size_t zone = address.find('%');
    if (::inet_pton(AF_INET6, std::string(address.substr(0, zone)).c_str(), &v6.sin6_addr) != 1)
        return std::nullopt;
    if (zone != std::string_view::npos)
        v6.sin6_scope_id = ::if_nametoindex(std::string(address.substr(zone + 1)).c_str());
    return socket_address_of(v6);
}

std::string address_text(const sockaddr& address) {
    const socklen_t size =
        address.sa_family == AF_INET6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in);
    std::array<char, NI_MAXHOST> text{};
    if (::getnameinfo(&address, size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) != 0)
        return {};
    return text.data();
}

Result<std::vector<std::string>> resolve_host(const std::string& host) {
    if (is_address(host)) return std::vector{host};
    LVT_TRY_ASSIGN(const AddressList found, look_up(host, 0));
    std::vector<std::string> addresses;
    for (const addrinfo* one = found.get(); one; one = one->ai_next)
        addresses.push_back(address_text(*one->ai_addr));
    return addresses;
}

std::string canonical_host_name(const std::string& host) {
    const Result<AddressList> found = look_up(host, AI_CANONNAME);
    return found.has_value() && (*found)->ai_canonname ? (*found)->ai_canonname : host;
}

OwnedFd start_connect(std::string_view address, std::uint16_t port) {
    return connected_socket(address, port, nullptr);
}

int connect_error(int socket) {
    int error = 0;
    socklen_t size = sizeof error;
    return ::getsockopt(socket, SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

Result<OwnedFd> connect_blocking(
    const std::string& host, std::uint16_t port, Milliseconds timeout) {
    const timeval limit{timeout.count() / 1000, timeout.count() % 1000 * 1000};
    const Result<std::vector<std::string>> addresses = resolve_host(host);
    if (addresses.has_error())
        return Error{ErrorKind::io, fmt::format("{}: {}", host, addresses.error().message)};
    for (const std::string& address : *addresses)
        if (OwnedFd socket = connected_socket(address, port, &limit); socket.get() >= 0)
            return socket;
    const std::string reason = std::generic_category().message(errno);
    return Error{ErrorKind::io, fmt::format("cannot connect to {}:{}: {}", host, port, reason)};
}

}  // namespace lvt
