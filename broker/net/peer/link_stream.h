// LinkStream: what stands between a link of two nodes and its socket: nothing, or TLS. An acceptor
// tells one from the other by the first octet.
#pragma once

#include "broker/config/tls_config.h"
#include "broker/net/tls/tls_stream.h"

#include <memory>
#include <span>
#include <string>

namespace lvt::broker {

/// How the links of this node are encrypted.
struct LinkTls {
    LinkTlsMode mode = LinkTlsMode::off;
    /// Null where the mode is off.
    std::shared_ptr<TlsContext> context;
};

/// One thread at a time.
class LinkStream {
public:
    using Side = TlsContext::Side;
    using Opening = TlsStream::Handshake;

    /// `context`: whoever dials speaks TLS with it, whoever accepts does so where the peer begins
    /// with it; null: neither. The socket stays its owner's, and must outlive the stream's use.
    LinkStream(int fd, Side side, std::shared_ptr<TlsContext> context);

    /// Before all else, until it is done; again when the socket is ready for what it wants.
    Opening open();
    /// After open(). There may be TLS, but it was never agreed on where that has failed.
    bool encrypted() const { return tls_ != nullptr; }
    /// Why TLS has failed and what to look at, for the log; empty: it has not.
    std::string failure() const;
    /// Of an encrypted one: what PeerLink::bind() wants.
    Bytes binding() const { return tls_->binding(); }

    /// As recv(2) and send(2), but see TlsStream.
    ssize_t receive(char* buffer, std::size_t size);
    ssize_t send(ByteView bytes);
    /// Of one that is not encrypted: how many octets of the parts the socket has taken. An error
    /// shows at the next send().
    std::size_t send_parts(std::span<const ByteView> parts);
    /// receive() must be called again without waiting for the socket.
    bool holds_input() const { return tls_ && tls_->holds_input(); }
    /// Before the socket is closed: the peer shall learn why.
    void say_goodbye();

private:
    const int fd_;
    const Side side_;
    /// Until open() knows whether there is TLS.
    std::shared_ptr<TlsContext> context_;
    std::unique_ptr<TlsStream> tls_;
    bool is_open_ = false;
    bool out_of_memory_ = false;
};

}  // namespace lvt::broker
