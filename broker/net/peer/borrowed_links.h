// BorrowedLinks: links that run on one loop after the PeerTransport of another loop has made them.
// Name lookups, dials and handshakes stay with the transport, so only authenticated links come here.
#pragma once

#include "broker/net/peer/peer_transport.h"

#include <functional>
#include <map>

namespace lvt::broker {

/// Its own loop's thread makes all calls, unless a comment says otherwise. Both loops must have
/// stopped before it is destroyed.
class BorrowedLinks final : public Links {
public:
    /// These work like the hooks of PeerTransport.
    struct Hooks {
        std::function<void(std::uint64_t link, cluster::LinkFrame frame)> on_frame;
        std::function<void(std::uint64_t link)> on_open;
        std::function<void(std::uint64_t link)> on_closed;
        std::function<void(std::uint64_t link)> on_drained;
    };

    /// The loop and the lender must outlive this object.
    BorrowedLinks(EventLoop& loop, PeerTransport& lender, Hooks hooks);
    BorrowedLinks(const BorrowedLinks&) = delete;
    BorrowedLinks& operator=(const BorrowedLinks&) = delete;
    ~BorrowedLinks();

    std::uint64_t open(const std::string& host, std::uint16_t port) override;
    void write(
        std::uint64_t link, cluster::FrameType type, ByteView payload, ByteView rest) override;
    bool is_backed_up(std::uint64_t link) const override;
    void drop(std::uint64_t link, const std::string& reason) override;
    /// Drops the frame if too much output waits for the peer.
    void send(std::uint64_t link, cluster::FrameType type, const storage::Spread& payload);
    /// Moves a link back to the lender, whose first frame is `frame`. It is reported as closed here.
    /// Only on_frame() may call this.
    void return_to_lender(std::uint64_t link, cluster::LinkFrame frame);
    /// While it is isolated, it drops every link that it has or gets.
    void set_isolated(bool isolated);

    // The lender's hooks call the following functions, on the lender's thread.

    /// Returns false if the link was not dialled through open().
    bool take_opened(std::uint64_t lenders_link);
    void take_closed(std::uint64_t lenders_link);
    /// Takes a link that another node has dialled, together with its first frame.
    void take_accepted(std::uint64_t lenders_link, cluster::LinkFrame first);

private:
    class Driver;

    std::shared_ptr<Driver> find(std::uint64_t link) const;
    void adopt(std::uint64_t link, DetachedLink detached, bool is_dialled);
    void forget(std::uint64_t link);

    EventLoop& loop_;
    PeerTransport& lender_;
    Hooks hooks_;
    bool isolated_ = false;
    std::uint64_t next_link_ = 1;
    std::map<std::uint64_t, std::shared_ptr<Driver>> drivers_;
    /// This maps the lender's numbers of the links being dialled to ours. Its thread owns it.
    std::map<std::uint64_t, std::uint64_t> dialling_;
};

}  // namespace lvt::broker
