#include "broker/http/client_socket.h"

#include <poll.h>
#include <sys/socket.h>

namespace lvt::http {

bool ClientSocket::is_gone() const {
    const std::lock_guard lock(mutex_);
    pollfd socket{fd_, POLLRDHUP, 0};
    return fd_ < 0 || ::poll(&socket, 1, 0) > 0;
}

void ClientSocket::cut() const {
    const std::lock_guard lock(mutex_);
    if (fd_ >= 0) ::shutdown(fd_, SHUT_RDWR);
}

void ClientSocket::detach() {
    const std::lock_guard lock(mutex_);
    fd_ = -1;
}

}  // namespace lvt::http
