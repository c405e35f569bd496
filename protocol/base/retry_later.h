// Classifies the errno of a call on a non-blocking socket.
#pragma once

#include <cerrno>

namespace lvt {

/// Returns true if the call has done nothing, and may succeed when it is repeated.
inline bool can_retry_later(int error) {
    return error == EAGAIN || error == EWOULDBLOCK || error == EINTR;
}

}  // namespace lvt
