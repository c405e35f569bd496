#include "broker/http/client_socket.h"

#include "protocol/base/owned_fd.h"

#include <gtest/gtest.h>
#include <sys/socket.h>

namespace lvt::http {
namespace {

struct SocketEnds {
    OwnedFd server;
    OwnedFd client;
};

SocketEnds connected_ends() {
    int ends[2] = {-1, -1};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    return {OwnedFd(ends[0]), OwnedFd(ends[1])};
}

TEST(ClientSocket, SeesAHangUpBehindUnreadInput) {
    const SocketEnds ends = connected_ends();
    const ClientSocket socket(ends.server.get());
    ASSERT_EQ(::send(ends.client.get(), "x", 1, 0), 1);
    EXPECT_FALSE(socket.is_gone());
    ::shutdown(ends.client.get(), SHUT_WR);
    EXPECT_TRUE(socket.is_gone());
}

TEST(ClientSocket, CutEndsTheConnection) {
    const SocketEnds ends = connected_ends();
    ClientSocket(ends.server.get()).cut();
    EXPECT_TRUE(ClientSocket(ends.client.get()).is_gone());
}

TEST(ClientSocket, LeavesADetachedDescriptorAlone) {
    const SocketEnds ends = connected_ends();
    ClientSocket socket(ends.server.get());
    socket.detach();
    socket.cut();
    EXPECT_TRUE(socket.is_gone());
    EXPECT_FALSE(ClientSocket(ends.client.get()).is_gone());
}

}  // namespace
}  // namespace lvt::http
