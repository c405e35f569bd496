// Numeric addresses, the lookup of host names, and outgoing TCP connections.
#pragma once

#include "protocol/base/clock.h"
#include "protocol/base/owned_fd.h"
#include "protocol/base/result.h"

#include <sys/socket.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace lvt {

/// Returns true for a numeric IPv4 or IPv6 address without brackets.
[[nodiscard]] bool is_address(std::string_view host);

struct SocketAddress {
    /// Returns nothing unless `address` is numeric. An IPv6 address may end with "%interface".
    [[nodiscard]] static std::optional<SocketAddress> of(
        std::string_view address, std::uint16_t port);

    const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
    int family() const { return storage.ss_family; }

    sockaddr_storage storage{};
    socklen_t size = 0;
};

/// Returns the numeric form of an IP address without its port, or else an empty string.
[[nodiscard]] std::string address_text(const sockaddr& address);

/// Returns all numeric addresses of a host, the preferred one first. It blocks, may run on any
/// thread, and fails if there is no address.
using HostLookup = std::function<Result<std::vector<std::string>>(const std::string& host)>;

/// The HostLookup of the machine, which follows /etc/nsswitch.conf. It fails with `io`.
[[nodiscard]] Result<std::vector<std::string>> resolve_host(const std::string& host);

/// Returns what `hostname -f` would print for `host`, or else `host`. It blocks.
[[nodiscard]] std::string canonical_host_name(const std::string& host);

/// Starts to connect a non-blocking socket to a numeric address. The socket becomes writable when
/// the attempt has ended. If it cannot begin, the result is invalid and errno is set.
[[nodiscard]] OwnedFd start_connect(std::string_view address, std::uint16_t port);

/// Returns the errno with which the attempt of start_connect() has failed, or else 0.
[[nodiscard]] int connect_error(int socket);

/// Returns a blocking socket to the first address of `host` that accepts within `timeout`. The
/// timeout also applies to later writes. It fails with `io`.
[[nodiscard]] Result<OwnedFd> connect_blocking(
    const std::string& host, std::uint16_t port, Milliseconds timeout = Milliseconds(10'000));

}  // namespace lvt
