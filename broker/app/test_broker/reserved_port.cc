#include "broker/app/test_broker/reserved_port.h"

#include "broker/net/io/socket_address.h"

#include <fmt/format.h>
#include <netdb.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <memory>
#include <string>

namespace lvt::broker {

Result<ReservedPort> ReservedPort::reserve(const ListenAddress& address) {
    const auto failure = [&](const char* reason) {
        return Error{
            ErrorKind::invalid,
            fmt::format(
                "cannot listen on {}: {}", host_and_port(address.host, address.port), reason)};
    };
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
    addrinfo* found = nullptr;
    const std::string port = std::to_string(address.port);
    if (const int code = ::getaddrinfo(address.host.c_str(), port.c_str(), &hints, &found))
        return failure(::gai_strerror(code));
    const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, ::freeaddrinfo);
    ReservedPort out(OwnedFd(::socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0)));
    const int fd = out.socket_.get();
    if (fd < 0) return failure(std::strerror(errno));
    // A named port may have closing connections of an earlier broker. A free one must be unused.
    out.set_shared(address.port != 0);
    if (::bind(fd, found->ai_addr, found->ai_addrlen) != 0) return failure(std::strerror(errno));
    out.set_shared(true);
    out.port_ = local_end(fd).port;
    return out;
}

void ReservedPort::set_shared(bool shared) const {
    const int value = shared ? 1 : 0;
    ::setsockopt(socket_.get(), SOL_SOCKET, SO_REUSEADDR, &value, sizeof value);
}

}  // namespace lvt::broker
