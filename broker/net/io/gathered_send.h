// Sends several pieces of memory to a socket with one system call.
#pragma once

#include "protocol/base/bytes.h"

#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <array>
#include <span>

namespace lvt::broker {

inline constexpr std::size_t kGatheredPartsMax = 64;

/// Sends the first kGatheredPartsMax parts without blocking. The result is that of send(2).
inline ssize_t send_gathered(int fd, std::span<const ByteView> parts) {
    std::array<iovec, kGatheredPartsMax> vectors;
    msghdr message{};
    message.msg_iov = vectors.data();
    for (const ByteView part : parts.first(std::min(parts.size(), vectors.size())))
        vectors[message.msg_iovlen++] = {const_cast<char*>(part.data()), part.size()};
    return ::sendmsg(fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
}

}  // namespace lvt::broker
