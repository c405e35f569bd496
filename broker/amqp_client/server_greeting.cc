#include "broker/amqp_client/server_greeting.h"

#include "broker/amqp_client/frame_input.h"
#include "protocol/amqp/frame_decoder.h"
#include "protocol/amqp/method.h"
#include "protocol/base/owned_fd.h"

#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/socket.h>

namespace lvt::broker {
namespace {

constexpr std::size_t kGreetingBytesMax = 128 * 1024;
constexpr timeval kGreetingTimeout{.tv_sec = 2, .tv_usec = 0};

Bytes property(const amqp::Table& table, ByteView name) {
    const auto value = table.find(name);
    return value && value->string() ? Bytes(*value->string()) : Bytes("?");
}

}  // namespace

Result<Bytes> server_greeting(std::uint16_t port) {
    Error silent{ErrorKind::io, "the server does not speak AMQP 0-9-1"};
    const OwnedFd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO})
        ::setsockopt(socket.get(), SOL_SOCKET, option, &kGreetingTimeout, sizeof kGreetingTimeout);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (::connect(socket.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0)
        return silent;
    const ByteView header = amqp::kProtocolHeader;
    if (::send(socket.get(), header.data(), header.size(), MSG_NOSIGNAL) < 0) return silent;

    FrameInput input(kGreetingBytesMax);
    amqp::Frame frame;
    while (!input.next(frame)) {
        if (input.broken()) return silent;
        char* const space = input.space();
        const ssize_t got = ::recv(socket.get(), space, input.space_bytes(), 0);
        if (got <= 0) return silent;
        input.received(static_cast<std::size_t>(got));
    }
    const amqp::AmqpResult<amqp::Method> method = amqp::decode_method(frame.payload);
    const auto* start = method.has_error() ? nullptr : std::get_if<amqp::ConnectionStart>(&*method);
    if (!start) return silent;
    return fmt::format(
        "{} {}",
        property(start->server_properties, "product"),
        property(start->server_properties, "version"));
}

}  // namespace lvt::broker
