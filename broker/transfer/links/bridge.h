// Bridge keeps a Transfer running: it connects both ends, reconnects each by itself, retries
// refused messages with a growing delay, and writes the link's status.
//
// The source is connected only once the destination is ready, and stays connected while the
// destination fails. So an outage requeues nothing, and uses up no delivery limit.
#pragma once

#include "broker/transfer/links/link.h"

namespace lvt::broker {

class LoopTimer;

struct BridgeOptions {
    /// Both connections have this name.
    Bytes name;
    /// Neither list is empty. After a failure, the next URI is tried.
    std::vector<LinkUri> source_uris;
    std::vector<LinkUri> destination_uris;
    /// With 0, the link stays `failed` after its first failure.
    Milliseconds reconnect_delay{5000};
    TransferOptions transfer;
    /// The link starts without a consumer (see Transfer::pause).
    bool paused = false;

    // The two hooks declare what the link needs, on channels above kTransferChannel. They end with
    // one call of `ready` or of Bridge::fail_...(), unless the connection fails first.

    /// Runs after each connect to the source.
    std::function<void(AmqpEndpoint&, const LinkUri&, std::function<void(Subscription)> ready)>
        prepare_source;
    /// Runs after each connect, and before each retry of an unroutable message. It may be empty.
    std::function<void(AmqpEndpoint&, const LinkUri&, std::function<void()> ready)>
        prepare_destination;
};

/// Only the links' thread may use it.
class Bridge {
public:
    /// Starts to connect. No hook runs within the constructor.
    Bridge(LinkContext& context, BridgeOptions options);
    ~Bridge();
    Bridge(const Bridge&) = delete;
    Bridge& operator=(const Bridge&) = delete;

    /// Returns the source from prepare_source on until it fails, and otherwise null.
    AmqpEndpoint* source() const { return source_.open ? source_.endpoint.get() : nullptr; }
    AmqpEndpoint* destination() const {
        return destination_.open ? destination_.endpoint.get() : nullptr;
    }
    Transfer& transfer() { return transfer_; }

    /// Shows the error, closes that connection, and connects again after the delay or `at_once`.
    void fail_source(const std::string& error, bool at_once = false);
    void fail_destination(const std::string& error);
    /// Brings the context's status and progress up to date. Link::refresh() must call it.
    void refresh();

private:
    struct End {
        std::unique_ptr<AmqpEndpoint> endpoint;
        std::unique_ptr<LoopTimer> timer;
        /// Counts the failures, and so selects the URI.
        std::size_t failures = 0;
        bool open = false;
        bool ready = false;
        bool waiting = false;
        std::string error;
    };

    const LinkUri& uri_of(const End& end) const;
    void connect(End& end);
    void prepare_source();
    void prepare_destination();
    void fail(End& end, const std::string& error, bool at_once);
    void on_refused(Transfer::Refusal refusal, const CarriedMessage& message);
    void on_rejected(const EndpointError& error);
    void on_moved(std::uint64_t count);
    void retry();

    LinkContext& context_;
    BridgeOptions options_;
    End source_;
    End destination_;
    /// It is declared after the ends, because it must be destroyed first.
    Transfer transfer_;
    std::unique_ptr<LoopTimer> retry_timer_;
    Milliseconds retry_delay_{0};
    /// Says why the first held message was not accepted. It is cleared when a message has moved.
    std::string refusal_;
    bool unroutable_ = false;
    bool finished_ = false;
};

}  // namespace lvt::broker
