// OutboundSocket: an outgoing byte stream on an event loop, with name lookup, TLS and a write buffer.
#pragma once

#include "broker/amqp_client/amqp_url.h"
#include "broker/amqp_client/endpoint_context.h"
#include "broker/net/io/dial.h"
#include "broker/net/io/event_loop.h"

#include <algorithm>
#include <deque>
#include <optional>

namespace lvt::broker {

class TlsStream;

/// It must be owned by a shared_ptr. No event is reported within a call of a member.
class OutboundSocket : public SocketEvents, public std::enable_shared_from_this<OutboundSocket> {
public:
    explicit OutboundSocket(EndpointContext& context);
    ~OutboundSocket() override;

    void connect(const AmqpUrl& url);
    void adopt(OwnedFd socket);
    /// Returns the buffer to append to. It is written when the loop's current handler has ended.
    Bytes& output();
    /// Starts a new buffer if the present one is large. Each is freed as soon as it is written.
    void split_output();
    std::size_t unsent_bytes() const { return earlier_bytes_ + output_.size() - sent_; }
    /// Returns the part of unsent_bytes() that counts as memory.
    std::size_t output_memory() const {
        return unsent_bytes() - std::min(unsent_bytes(), spilled_bytes_);
    }
    void pause_reading(bool paused);
    /// Closes the socket. No event follows.
    void close_socket();

protected:
    virtual void on_input(ByteView input) = 0;
    virtual void on_written() = 0;
    /// The socket is already closed.
    virtual void on_broken(std::string reason) = 0;

    bool is_paused() const { return paused_; }
    bool is_connected() const { return phase_ == Phase::open; }
    /// Must be called about twice per second. It frees an empty buffer, and spills output that the
    /// peer has not read for two calls.
    void free_output();
    /// Reports on_broken() from the loop.
    void break_later(std::string reason);

    EndpointContext& context() const { return context_; }

private:
    enum class Phase : std::uint8_t { connecting, handshake, open, closed };
    struct Part {
        /// It is empty while the part is spilled.
        Bytes bytes;
        std::shared_ptr<const SpilledBytes> on_disk;
    };

    void on_readable() override;
    void on_writable() override;
    void on_dialled(Dial::Outcome outcome);
    void shake_hands();
    void wait_for_input();
    void end_part();
    bool load_first_part();
    void flush();
    /// Brings this socket's part of EndpointContext::held_bytes up to date.
    void count_output();

    EndpointContext& context_;
    AmqpUrl url_;
    std::shared_ptr<Dial> dial_;
    std::optional<WatchedSocket> socket_;
    std::unique_ptr<TlsStream> tls_;
    Phase phase_ = Phase::connecting;
    /// These buffers are written before `output_`.
    std::deque<Part> earlier_;
    std::size_t earlier_bytes_ = 0;
    /// This many of `earlier_bytes_` are only on disk.
    std::size_t spilled_bytes_ = 0;
    SpillFile spill_file_{context_.spill_place};
    /// Counts the calls of free_output() since the peer has last read a whole buffer.
    int stalled_calls_ = 0;
    Bytes output_;
    /// This is an offset into the first buffer.
    std::size_t sent_ = 0;
    std::size_t counted_bytes_ = 0;
    bool flush_pending_ = false;
    bool paused_ = false;
};

}  // namespace lvt::broker
