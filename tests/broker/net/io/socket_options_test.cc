#include "broker/net/io/socket_options.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

namespace lvt::broker {
namespace {

bool has_keepalive_with(const SocketOptions& options) {
    const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
    set_options(fd, options);
    int value = 0;
    socklen_t size = sizeof value;
    EXPECT_EQ(::getsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &value, &size), 0);
    ::close(fd);
    return value != 0;
}

TEST(SocketOptions, KeepaliveIsOnUnlessItIsTurnedOff) {
    EXPECT_TRUE(has_keepalive_with({}));
    EXPECT_FALSE(has_keepalive_with({.keepalive = false}));
}

}  // namespace
}  // namespace lvt::broker
