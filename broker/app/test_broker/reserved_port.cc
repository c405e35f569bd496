#include "broker/app/test_broker/reserved_port.h"

#include "broker/net/io/socket_address.h"
#include "cluster/outbound/address.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <string>

namespace lvt::broker {

Result<ReservedPort> ReservedPort::reserve(const ListenAddress& address) {
    const auto failure = [&](const char* reason) {
        return Error{
            ErrorKind::invalid,
            fmt::format(
                "cannot listen on {}: {}", host_and_port(address.host, address.port), reason)};
    };
    const std::optional<SocketAddress> found = SocketAddress::of(address.host, address.port);
    if (!found) return failure("the address is not numeric");
    ReservedPort out(OwnedFd(::socket(found->family(), SOCK_STREAM | SOCK_CLOEXEC, 0)));
    const int fd = out.socket_.get();
    if (fd < 0) return failure(std::strerror(errno));
    // A named port may have closing connections of an earlier broker. A free one must be unused.
    out.set_shared(address.port != 0);
    if (::bind(fd, found->get(), found->size) != 0) return failure(std::strerror(errno));
    out.set_shared(true);
    out.port_ = local_end(fd).port;
    return out;
}

void ReservedPort::set_shared(bool shared) const {
    const int value = shared ? 1 : 0;
    ::setsockopt(socket_.get(), SOL_SOCKET, SO_REUSEADDR, &value, sizeof value);
}

}  // namespace lvt::broker
