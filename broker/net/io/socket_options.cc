#include "broker/net/io/socket_options.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

namespace lvt::broker {

namespace {

// An idle peer that has vanished is found after kKeepIdle + kKeepCount * kKeepInterval seconds.
constexpr int kKeepIdleSeconds = 30;
constexpr int kKeepIntervalSeconds = 10;
constexpr int kKeepCount = 3;

void set_option(int fd, int level, int name, int value) {
    ::setsockopt(fd, level, name, &value, sizeof value);
}

}  // namespace

void set_reset_on_close(int fd, bool on) {
    const ::linger value{on ? 1 : 0, 0};
    ::setsockopt(fd, SOL_SOCKET, SO_LINGER, &value, sizeof value);
}

void set_options(int listening, const SocketOptions& options) {
    if (options.nodelay) set_option(listening, IPPROTO_TCP, TCP_NODELAY, 1);
    if (options.sndbuf) set_option(listening, SOL_SOCKET, SO_SNDBUF, *options.sndbuf);
    if (options.recbuf) set_option(listening, SOL_SOCKET, SO_RCVBUF, *options.recbuf);
    if (!options.keepalive) return;
    set_option(listening, SOL_SOCKET, SO_KEEPALIVE, 1);
    set_option(listening, IPPROTO_TCP, TCP_KEEPIDLE, kKeepIdleSeconds);
    set_option(listening, IPPROTO_TCP, TCP_KEEPINTVL, kKeepIntervalSeconds);
    set_option(listening, IPPROTO_TCP, TCP_KEEPCNT, kKeepCount);
}

void arm_linger(int fd, const SocketOptions& options) {
    if (options.linger_s == 0) set_reset_on_close(fd, true);
}

void prepare_close(int fd, const SocketOptions& options, bool peer_has_ended) {
    if (!options.linger_s) return;
    if (*options.linger_s > 0) {
        // SO_LINGER with a timeout would block the lane in close(), even on a non-blocking socket.
        set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, *options.linger_s * 1000);
        return;
    }
    if (peer_has_ended) return set_reset_on_close(fd, false);
    int unacknowledged = 0;
    if (::ioctl(fd, SIOCOUTQ, &unacknowledged) != 0 || unacknowledged == 0) return;
    // An immediate reset would discard the last frames, which carry the reason for the close. With
    // a negative TCP_LINGER2 the kernel delivers them and resets when the FIN is acknowledged.
    set_reset_on_close(fd, false);
    set_option(fd, IPPROTO_TCP, TCP_LINGER2, -1);
}

}  // namespace lvt::broker
