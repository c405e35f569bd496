// Bridge keeps a Transfer running: it connects both ends, reconnects each by itself, retries
// refused messages with a growing delay, and writes the link's status.
//
// The link consumes only while the destination takes its messages (see Intake), and its source
// stays connected meanwhile. So an outage requeues nothing, and uses up no delivery limit.
#pragma once

#include "broker/links/runtime/intake.h"
#include "broker/links/runtime/link.h"
#include "broker/links/runtime/source_gate.h"

namespace lvt::broker {

class LoopTimer;

/// SizeCheck tells a message that its destination queue can never hold from a queue that is full.
///
/// A broker nacks in both cases. For a queue of this broker, the check reads max-length-bytes. At
/// another broker it only sees that the queue is empty and nacks all the same.
/// Only the links' thread may use it.
class SizeCheck {
public:
    /// With an empty `queue`, the destination is an exchange, and nothing is ever too large.
    SizeCheck(LinkContext& context, Bytes queue) : context_(context), queue_(std::move(queue)) {}

    /// Must be called after each nack. The result applies to the next one.
    void ask(AmqpEndpoint& destination, const LinkUri& uri);
    /// Forgets all results, because a message has moved.
    void reset();

    bool exceeds_limit(const CarriedMessage& message) const { return message.body_size() > limit_; }
    /// Returns whether a queue at another broker was empty after several nacks in a row.
    bool refuses_while_empty() const;

private:
    LinkContext& context_;
    const Bytes queue_;
    /// Replies hold a weak reference, which expires at reset().
    std::shared_ptr<bool> round_;
    std::uint64_t limit_ = UINT64_MAX;
    int empty_counts_ = 0;
};

struct BridgeOptions {
    /// Both connections have this name.
    Bytes name;
    /// Neither list is empty. After a failure, the next URI is tried.
    std::vector<LinkUri> source_uris;
    std::vector<LinkUri> destination_uris;
    /// With 0, the link stays `failed` after its first failure.
    Milliseconds reconnect_delay{5000};
    TransferOptions transfer;
    /// The link starts without a consumer (see TransferConsumer::pause).
    bool paused = false;
    /// The source is prepared even while the destination has never been ready.
    bool connects_early = false;

    // The two hooks declare what the link needs, on channels above kTransferChannel. They end with
    // one call of `ready` or of Bridge::fail_...(), unless the connection fails first.

    /// Runs after each connect to the source, and before a stream is consumed again after a wait.
    std::function<void(AmqpEndpoint&, const LinkUri&, std::function<void(Subscription)> ready)>
        prepare_source;
    /// Runs after each connect, and before each retry of an unroutable message. It may be empty.
    std::function<void(AmqpEndpoint&, const LinkUri&, std::function<void()> ready)>
        prepare_destination;
    /// Runs when the endpoint that prepare_source was given ends. It may be empty.
    std::function<void()> on_source_lost;

    /// Stores a message that the destination will not take, so that it does not hold up the others.
    /// It calls `done` later, with an empty string or an error. If it is empty, the link waits.
    std::function<void(
        const CarriedMessage&, const std::string& reason,
        std::function<void(const std::string&)> done)>
        park;
    /// All messages go to this queue, whose size limit may exclude some. It may be empty.
    Bytes destination_queue;
    /// Whether a message is routed depends on the message.
    bool parks_unroutable = false;
    /// Messages keep their own exchanges, so a missing or forbidden one concerns only some.
    bool keeps_exchanges = false;
    /// A message is parked at its first refusal, even if no other one waits.
    bool parks_at_once = false;
};

/// Only the links' thread may use it.
class Bridge {
public:
    using Parked = std::function<void(const std::string& error)>;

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
    /// See Link::wind_down().
    bool wind_down();
    /// Calls `done` when the source has requeued the messages that the link holds, or at once if it
    /// is not connected. `done` may destroy the bridge. Requires wind_down().
    void close_source(const std::function<void()>& done);

private:
    struct End {
        std::unique_ptr<AmqpEndpoint> endpoint;
        std::unique_ptr<LoopTimer> timer;
        /// The timer fires at this monotonic time while the end is waiting.
        Milliseconds reconnect_at{0};
        /// Counts the failures, and so selects the URI.
        std::size_t failures = 0;
        bool open = false;
        bool ready = false;
        bool waiting = false;
        std::string error;
    };

    const LinkUri& uri_of(const End& end) const;
    void connect(End& end);
    void skip_delays(Milliseconds duration);
    void prepare_source();
    void prepare_destination();
    void fail(End& end, const std::string& error, bool at_once);
    void on_refused(TransferRefusal refusal, const CarriedMessage& message);
    void on_rejected(const EndpointError& error);
    void on_moved(std::uint64_t count);
    void retry();
    void give_back();
    void open_intake();
    bool is_about_message(const EndpointError& error) const;
    bool is_too_large(const CarriedMessage& message) const;
    void look_behind_first();
    bool should_park(TransferRefusal refusal);
    void park(const CarriedMessage& message, const std::string& reason);

    LinkContext& context_;
    BridgeOptions options_;
    End source_;
    End destination_;
    /// It is declared after the ends, because it must be destroyed first.
    Transfer transfer_;
    Intake intake_;
    SourceGate gate_{context_, transfer_, [this] { fail_source("the link tries again", true); }};
    SizeCheck size_check_{context_, options_.destination_queue};
    std::unique_ptr<LoopTimer> retry_timer_;
    Milliseconds retry_delay_{0};
    /// Says why the first held message was not accepted. It is cleared when a message has moved.
    std::string refusal_;
    bool unroutable_ = false;
    bool finished_ = false;
    bool is_stopping_ = false;
    /// The source connects even while the destination is not ready.
    bool connects_early_ = options_.connects_early;
    /// No message has moved since this refusal.
    std::optional<Milliseconds> refused_since_;
    Milliseconds gave_back_at_{0};
    /// Until this time, a refused message is parked at once.
    Milliseconds parks_until_{0};
    /// It exists while a message is being parked, and the reply holds a weak reference.
    std::shared_ptr<bool> parking_;
    std::string parking_error_;
};

}  // namespace lvt::broker
