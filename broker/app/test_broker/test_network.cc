#include "broker/app/test_broker/test_network.h"

#include "broker/app/embedding.h"
#include "broker/net/io/socket_address.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <optional>

namespace lvt::broker {
namespace {

/// Two processes can reserve the same port, because a reservation is shared. But only one can bind
/// a name in the abstract namespace, and the kernel frees that name however the process ends.
std::optional<OwnedFd> claim_port(std::uint16_t port) {
    OwnedFd claim(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_un name{};
    name.sun_family = AF_UNIX;
    fmt::format_to(&name.sun_path[1], "leveret-test-port-{}", port);
    if (::bind(claim.get(), reinterpret_cast<const sockaddr*>(&name), sizeof name) != 0) return {};
    return claim;
}

}  // namespace

std::string TestNetwork::public_url(std::string url) const {
    if (public_host_.empty()) return url;
    const auto without_port = [](const std::string& text) {
        return text.substr(0, text.rfind(':') + 1);
    };
    const std::string local = without_port(local_authority(host_, 0));
    if (const std::size_t start = url.rfind(local); start != std::string::npos)
        url.replace(start, local.size(), without_port(host_and_port(public_host_, 0)));
    return url;
}

Result<ReservedPort> TestNetwork::reserve(const ListenAddress& address) {
    if (address.port != 0 || range_.count == 0) return ReservedPort::reserve(address);
    for (unsigned tried = 0; tried < range_.count; ++tried) {
        const auto port = static_cast<std::uint16_t>(range_.first + range_.next++ % range_.count);
        std::optional<OwnedFd> claim = claim_port(port);
        if (!claim) continue;
        Result<ReservedPort> reserved = ReservedPort::reserve({address.host, port});
        if (reserved.has_error()) continue;
        claims_.push_back(std::move(*claim));
        return reserved;
    }
    return Error{
        ErrorKind::io,
        fmt::format(
            "the ports {}-{} are all in use; run fewer tests at once, or give the kit more ports",
            range_.first,
            range_.first + range_.count - 1)};
}

}  // namespace lvt::broker
