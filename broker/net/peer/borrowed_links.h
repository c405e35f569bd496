// BorrowedLinks: links that run on one loop, while the PeerTransport of another loop makes them. Names, dials, handshakes and strangers stay
// with the transport; only links whose peer has proved itself come here.
#pragma once

#include "broker/net/peer/peer_transport.h"

#include <functional>
#include <map>

namespace lvt::broker {

/// All calls on its own loop's thread, but what says otherwise. The two loops may be one. Both must have stopped before it goes.
class BorrowedLinks final : public Links {
public:
    /// As PeerTransport's, on this loop's thread.
    struct Hooks {
        std::function<void(std::uint64_t link, cluster::LinkFrame frame)> on_frame;
        std::function<void(std::uint64_t link)> on_open;
        std::function<void(std::uint64_t link)> on_closed;
        std::function<void(std::uint64_t link)> on_drained;
    };

    /// All must outlive it.
    BorrowedLinks(EventLoop& loop, PeerTransport& lender, Hooks hooks);
    BorrowedLinks(const BorrowedLinks&) = delete;
    BorrowedLinks& operator=(const BorrowedLinks&) = delete;
    ~BorrowedLinks();

    std::uint64_t open(const std::string& host, std::uint16_t port) override;
    void write(
        std::uint64_t link, cluster::FrameType type, ByteView payload, ByteView rest) override;
    bool is_backed_up(std::uint64_t link) const override;
    void drop(std::uint64_t link, const std::string& reason) override;
    /// Dropped where too much waits for the peer.
    void send(std::uint64_t link, cluster::FrameType type, const storage::Spread& payload);
    /// See WatchedSocket.
    void set_patient(std::uint64_t link);
    /// Within on_frame(): the link is the lender's again, which is told this frame first. Here it is told as closed.
    void give_back(std::uint64_t link, cluster::LinkFrame frame);

    // The lender's thread, from its hooks.

    /// False: the link was not dialled for this.
    bool take_opened(std::uint64_t lenders_link);
    /// The same.
    bool take_closed(std::uint64_t lenders_link);
    /// Another node has dialled it. The frame is told here.
    void take_accepted(std::uint64_t lenders_link, cluster::LinkFrame first);

private:
    class Driver;

    std::shared_ptr<Driver> find(std::uint64_t link) const;
    std::shared_ptr<Driver> add(std::uint64_t link, LooseLink loose);
    void forget(std::uint64_t link);

    EventLoop& loop_;
    PeerTransport& lender_;
    Hooks hooks_;
    std::uint64_t next_link_ = 1;
    std::map<std::uint64_t, std::shared_ptr<Driver>> drivers_;
    /// The lender's thread: by its numbers, those here of links that it dials.
    std::map<std::uint64_t, std::uint64_t> dialling_;
};

}  // namespace lvt::broker
