// Context has what the parts of one STOMP connection share.
#pragma once

#include "broker/session/socket_session.h"
#include "broker/stomp/destination.h"
#include "broker/stomp/stomp_config.h"
#include "protocol/base/bytes.h"
#include "protocol/base/ring.h"

#include <cstdint>
#include <map>
#include <optional>

namespace lvt::broker::stomp {

/// Receipts keeps the receipts of a connection in the order of their frames. Each is due when the
/// core has answered all requests and confirmed all numbered publishes up to its frame.
class Receipts {
public:
    /// Counts a command that the core answers with one Reply.
    void on_request() { ++requests_; }
    void on_reply() { ++replies_; }
    std::uint64_t requests() const { return requests_; }
    std::uint64_t replies() const { return replies_; }
    bool has_all_replies() const { return replies_ == requests_; }

    /// Returns the number for the next publish that must be confirmed.
    [[nodiscard]] std::uint64_t number_publish();
    /// Works like number_publish(), and makes the earlier receipts wait for the publish too.
    [[nodiscard]] std::uint64_t number_repeated_publish() { return repeated_ = number_publish(); }
    void on_confirm(std::uint64_t first, std::uint64_t last);
    bool has_all_confirms() const { return confirmed_.empty(); }
    bool has_confirms_before(std::uint64_t number) const {
        return confirmed_through_ + 1 >= number;
    }

    void add(ByteView id);
    /// Drops the first waiting receipt with this ID, because its frame has failed.
    void withdraw(ByteView id);
    /// Removes and returns the first receipt if it is due.
    [[nodiscard]] std::optional<Bytes> take_due();
    /// Returns the receipt of the frame with this publish, or an empty string.
    Bytes of_publish(std::uint64_t number) const;
    /// Returns the memory of the waiting receipts.
    std::size_t bytes() const { return bytes_; }

private:
    struct Waiting {
        Bytes id;
        std::uint64_t requests = 0;
        std::uint64_t publishes = 0;
    };

    Ring<Waiting> waiting_;
    std::size_t bytes_ = 0;
    std::uint64_t requests_ = 0;
    std::uint64_t replies_ = 0;
    /// All publishes up to this number are confirmed. `confirmed_` has a flag for each later one.
    std::uint64_t confirmed_through_ = 0;
    Ring<bool> confirmed_;
    std::uint64_t repeated_ = 0;
};

inline constexpr ChannelId kChannel{1};
inline constexpr ChannelId kCommitChannel{2};
/// It deletes the queue of a failed subscription.
inline constexpr ChannelId kCleanupChannel{3};

using Done = Checked<void>;

struct Context : SocketContext {
    Context(SessionParts parts, const StompConfig& settings)
        : SocketContext(std::move(parts), settings.login_timeout), config(settings) {}

    /// Later receipts wait for the method's reply.
    void request(amqp::Method method, ChannelId channel = kChannel);
    /// Makes a request that changes nothing. Its reply follows the effects of all earlier frames.
    void round_trip() { request(amqp::BasicQos{0, prefetch, false}); }
    /// Returns how this connection declares a queue. Only the first frame's headers count.
    Checked<const amqp::QueueDeclare*> remember_queue(const Frame& frame, const Bytes& queue);
    void add_receipt(const Frame& frame);
    void send_frame(ByteView head, ByteView body = {});
    void send_receipts();
    /// `about` is an additional header, unless its value is empty.
    void send_error(const Problem& problem, Header about = {});
    void write_log(LogLevel level, ByteView text) const;

    const StompConfig& config;
    /// It is 0, 1 or 2 for STOMP 1.0, 1.1 or 1.2.
    std::uint8_t minor_version = 0;
    std::uint16_t prefetch = 0;
    /// This is the `session` of CONNECTED.
    Bytes name;
    Receipts receipts;
    std::map<Bytes, amqp::QueueDeclare> declared;
};

/// Returns a problem that closes the connection.
[[nodiscard]] Problem problem_of(const amqp::AmqpError& error);

}  // namespace lvt::broker::stomp
