// One link of a PeerTransport, from its dial or its acceptance on. Only the transport includes this.
#pragma once

#include "broker/net/io/socket_address.h"
#include "broker/net/peer/peer_transport.h"

namespace lvt::broker {

struct PeerTransport::Connection final : LinkDriver {
    Connection(
        PeerTransport& owner, std::uint64_t number, DetachedLink detached, bool dialer,
        std::string peer)
        : LinkDriver(owner.loop_, std::move(detached)),
          transport(owner),
          number(number),
          dialer(dialer),
          peer(std::move(peer)) {}

    using LinkDriver::link;
    std::shared_ptr<Connection> self() {
        return std::static_pointer_cast<Connection>(shared_from_this());
    }

    /// Finds out whether the link uses TLS, and performs the handshake.
    void open() {
        switch (stream().open()) {
            case LinkStream::Opening::wants_read:
                return socket().wait_readable(self());
            case LinkStream::Opening::wants_write:
                return socket().wait_writable(self());
            case LinkStream::Opening::failed:
                return on_lost({});
            case LinkStream::Opening::done:
                break;
        }
        opened = true;
        if (stream().encrypted())
            link().bind(stream().binding());
        else if (!dialer && transport.options_.tls.mode == LinkTlsMode::required)
            link().demand_encryption();
        run();
    }
    void on_writable() override {
        if (opened) return LinkDriver::on_writable();
        if (!is_closed()) open();
    }
    void on_readable() override {
        if (opened) return LinkDriver::on_readable();
        if (!is_closed()) open();
    }
    void on_ready() override { transport.on_ready(self()); }
    void on_drained() override {
        if (transport.hooks_.on_drained) transport.hooks_.on_drained(number);
    }
    void on_frame(cluster::LinkFrame frame) override {
        ++frames;
        transport.hooks_.on_frame(number, std::move(frame));
    }
    void on_lost(const std::string& reason) override {
        if (is_closed()) return;
        if (link().fault()) return end(link().fault_text());
        const std::string failure = link().ready() ? std::string() : stream().failure();
        const std::string& cause = failure.empty() ? reason : failure;
        if (may_fall_back()) return transport.fall_back(self(), cause);
        if (!failure.empty()) link().fail(cluster::LinkFault::encryption, failure);
        end(cause);
    }
    /// Returns true if TLS is optional and has failed on this link.
    bool may_fall_back() {
        return dialer && stream().encrypted() && !link().ready() &&
               transport.options_.tls.mode == LinkTlsMode::optional;
    }
    void end(const std::string& reason) {
        close();
        transport.on_closed(self(), reason);
    }

    PeerTransport& transport;
    const std::uint64_t number;
    const bool dialer;
    /// This is the peer's address, such as "127.0.0.1:25672".
    const std::string peer;
    /// open() is done.
    bool opened = false;
    /// PeerTransport::open() has dialled this link.
    bool alone = false;
    /// This counts the frames that were passed on.
    std::uint64_t frames = 0;
    Address address;
    /// This says why a link that was to be encrypted is not.
    std::string plain_because;
    Milliseconds due{0};
};

}  // namespace lvt::broker
