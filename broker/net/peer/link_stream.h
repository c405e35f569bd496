// LinkStream: the layer between a link of two nodes and its socket, which is plain or TLS. The
// accepting side tells them apart by the first byte.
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
    /// This is null if the mode is off.
    std::shared_ptr<TlsContext> context;
};

/// Only one thread at a time may use it.
class LinkStream {
public:
    using Side = TlsContext::Side;
    using Opening = TlsStream::Handshake;

    /// With a `context`, the dialling side uses TLS, and the accepting side does if the peer starts
    /// with it. Null disables TLS. The caller owns the socket, and keeps it open while the stream
    /// is used.
    LinkStream(int fd, Side side, std::shared_ptr<TlsContext> context);

    /// Must be called first, and again whenever the socket is ready as requested, until it is done.
    Opening open();
    /// Requires open(). It also returns true after a failed TLS handshake.
    bool encrypted() const { return tls_ != nullptr; }
    /// Returns a log text on why TLS has failed and what to check, or an empty string if it has
    /// not.
    std::string failure() const;
    /// Returns the value for PeerLink::bind(). Requires encrypted().
    Bytes binding() const { return tls_->binding(); }

    /// These work like recv(2) and send(2), with the differences that TlsStream describes.
    ssize_t receive(char* buffer, std::size_t size);
    ssize_t send(ByteView bytes);
    /// Returns how many bytes of the parts the socket has accepted. The next send() reports any
    /// error. Requires that the stream is not encrypted.
    std::size_t send_parts(std::span<const ByteView> parts);
    /// receive() must be called again without waiting for the socket.
    bool holds_input() const { return tls_ && tls_->holds_input(); }
    /// Sends the final TLS alert, so that the peer learns the reason. Call it before the socket
    /// closes.
    void shut_down();

private:
    const int fd_;
    const Side side_;
    /// The context is kept until open() knows whether the link uses TLS.
    std::shared_ptr<TlsContext> context_;
    std::unique_ptr<TlsStream> tls_;
    bool is_open_ = false;
    bool out_of_memory_ = false;
};

}  // namespace lvt::broker
