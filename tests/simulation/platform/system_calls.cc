// The linker's --wrap leads the broker's calls of these functions here. A TCP socket becomes a Unix
// socket with an abstract name, so that the kernel delivers at once, and no port is taken.
#include "tests/simulation/platform/platform.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/statvfs.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <ctime>

namespace {

using lvt::broker::sim::Platform;

constexpr lvt::Milliseconds kWallClockAtStart{1'800'000'000'000};
/// Every connection seems to come from this port.
constexpr std::uint16_t kRemotePort = 40'000;

Platform& platform() { return *Platform::active(); }

std::uint16_t port_of(const sockaddr* address) {
    sockaddr_in copy{};
    std::memcpy(&copy, address, sizeof copy);
    return ntohs(copy.sin_port);
}

sockaddr_un name_of(std::uint16_t port) {
    sockaddr_un name{};
    name.sun_family = AF_UNIX;
    // The name of the host's directory is unique on this machine.
    const std::string text =
        fmt::format("{}:{}", platform().host_with(port).disk.directory().string(), port);
    const std::size_t size = std::min(text.size(), sizeof name.sun_path - 1);
    text.copy(&name.sun_path[1], size, text.size() - size);
    return name;
}

int tell_address(std::uint16_t port, sockaddr* address, socklen_t* size) {
    sockaddr_in loopback{};
    loopback.sin_family = AF_INET;
    loopback.sin_port = htons(port);
    loopback.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    std::memcpy(address, &loopback, sizeof loopback);
    *size = sizeof loopback;
    return 0;
}

}  // namespace

// The linker dictates these names.
// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming)
extern "C" {

int __real_socket(int domain, int type, int protocol);
int __real_bind(int fd, const sockaddr* address, socklen_t size);
int __real_connect(int fd, const sockaddr* address, socklen_t size);
int __real_accept4(int fd, sockaddr* address, socklen_t* size, int flags);
int __real_clock_gettime(clockid_t clock, timespec* time);

int __wrap_socket(int /*domain*/, int type, int /*protocol*/) {
    const int fd = __real_socket(AF_UNIX, type, 0);
    if (fd >= 0) platform().sockets[fd] = {platform().running};
    return fd;
}

int __wrap_bind(int fd, const sockaddr* address, socklen_t /*size*/) {
    const std::uint16_t port = port_of(address);
    const sockaddr_un name = name_of(port);
    for (auto& [other, socket] : platform().sockets)
        if (socket.port == port) socket.port = 0;
    platform().sockets[fd].port = port;
    return __real_bind(fd, reinterpret_cast<const sockaddr*>(&name), sizeof name);
}

int __wrap_connect(int fd, const sockaddr* address, socklen_t /*size*/) {
    const std::uint16_t port = port_of(address);
    Platform::Socket& socket = platform().sockets[fd];
    socket.remote = &platform().host_with(port);
    if (are_separated(socket.owner, socket.remote)) {
        errno = EHOSTUNREACH;
        return -1;
    }
    const sockaddr_un name = name_of(port);
    if (__real_connect(fd, reinterpret_cast<const sockaddr*>(&name), sizeof name) != 0) return -1;
    for (auto& [other, listener] : platform().sockets)
        if (listener.port == port) listener.callers.push_back(socket.owner);
    return 0;
}

int __wrap_accept4(int listener, sockaddr* address, socklen_t* size, int flags) {
    const int fd = __real_accept4(listener, nullptr, nullptr, flags);
    if (fd < 0) return -1;
    auto& callers = platform().sockets[listener].callers;
    platform().sockets[fd] = {platform().running, callers.front()};
    callers.pop_front();
    tell_address(kRemotePort, address, size);
    return fd;
}

int __wrap_getsockname(int fd, sockaddr* address, socklen_t* size) {
    return tell_address(platform().sockets[fd].port, address, size);
}

int __wrap_getpeername(int /*fd*/, sockaddr* address, socklen_t* size) {
    return tell_address(kRemotePort, address, size);
}

int __wrap_clock_gettime(clockid_t clock, timespec* time) {
    const bool is_brokers = clock == CLOCK_BOOTTIME || clock == CLOCK_REALTIME;
    if (!is_brokers || !Platform::active()) return __real_clock_gettime(clock, time);
    const auto ms = platform().now + (clock == CLOCK_REALTIME ? 1 : 0) * kWallClockAtStart;
    *time = {ms.count() / 1000, ms.count() % 1000 * 1'000'000};
    return 0;
}

ssize_t __wrap_getrandom(void* buffer, std::size_t size, unsigned /*flags*/) {
    std::memcpy(buffer, platform().random.bytes(size).data(), size);
    return static_cast<ssize_t>(size);
}

int __wrap_statvfs(const char* /*path*/, struct statvfs* volume) {
    const lvt::broker::sim::Disk& disk = platform().running->disk;
    *volume = {};
    volume->f_frsize = 1;
    volume->f_blocks = disk.capacity_bytes;
    volume->f_bavail = disk.capacity_bytes - std::min(disk.capacity_bytes, disk.used_bytes());
    return 0;
}
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-identifier-naming)
