// Engine: the part of a client that runs on an event loop. It keeps a connection open, restores the
// topology on each new one, and drives the jobs that use it.
#pragma once

#include "broker/client/channel.h"
#include "broker/client/topology.h"

#include <map>
#include <set>

namespace lvt::api {

template <class T>
using Finished = std::function<void(Result<T>)>;
using Done = Finished<void>;
/// Ends a piece of work with this error, unless it has its result. It runs on the loop's thread.
using Abort = std::function<void(const Error&)>;

/// After the deadline of a close, the broker gets this long to confirm it.
inline constexpr Milliseconds kLastCloseTimeout{250};

/// Work that can outlast a connection, such as a call or a consumer.
class Job : public std::enable_shared_from_this<Job> {
public:
    virtual ~Job() = default;
    /// Does what is due. The engine calls it for a new job, when the connection has become ready or
    /// writable, and at the times of Engine::wake_at(). The job must repeat that request each time.
    virtual void advance() = 0;
    /// The engine has ended, and has removed the job.
    virtual void fail(const Error& error) = 0;
    /// The client is about to close its connection, and waits while a job returns true.
    virtual bool is_busy() const { return false; }

protected:
    template <class Self>
    static std::shared_ptr<Self> share(Self* self) {
        return std::static_pointer_cast<Self>(self->shared_from_this());
    }
};

/// Only the loop's thread may use it.
class Engine final : private TransportEvents {
public:
    struct Events {
        /// It receives the errors that no call can return.
        std::function<void(const Error&)> on_error;
        /// A connection is ready, or, with an error, one that was ready is lost.
        std::function<void(const std::optional<Error>&)> on_connection;
        /// The engine has ended for this reason, and uses neither the host nor its loop again.
        std::function<void(const Error&)> on_end;
    };

    Engine(Host& host, const leveret::ClientOptions& options, Events events);

    /// `done` is called when the first connection is open, or each address has failed. With
    /// ClientOptions::connect_in_background, it is called at once.
    void connect(Done done);
    /// Waits for busy jobs, closes the connection, and ends. Each step may take the timeout, unless
    /// there is a `deadline` for the first.
    void close(std::optional<Milliseconds> deadline, Done done);
    /// Fails all jobs and drops the connection.
    void end(const Error& error);

    // Jobs use the following members.

    void add(const std::shared_ptr<Job>& job);
    void remove(Job& job);
    /// A job is no longer busy.
    void on_idle();

    /// Returns true while a connection is open and has the topology.
    bool is_ready() const { return phase_ == Phase::ready; }
    /// These two require a connection.
    Transport& transport() { return *transport_; }
    Result<ChannelPtr> open_channel();
    using AckWaits = std::vector<PendingAcks::Wait>;
    /// Adds the pending acks that a message with these properties must not overtake.
    void add_ack_waits(ByteView properties, AckWaits& waits);
    /// Returns true, and makes the jobs advance soon, if one of them is still awaited.
    bool waits_for(const AckWaits& waits);
    /// Returns a channel without state, which no other job uses until give_back().
    Result<ChannelPtr> borrow_channel();
    void give_back(const ChannelPtr& channel);

    Topology& topology() { return topology_; }
    /// Repeats the declarations and bindings in the background.
    void restore_topology();

    Time time() const { return clock_.now(); }
    Milliseconds now() const { return time().monotonic; }
    Milliseconds timeout() const { return timeout_; }
    void wake_at(Milliseconds time);
    /// Runs the task after the loop's current handler, so that it can deal with a whole batch. It
    /// does nothing once the engine has ended.
    void defer(std::function<void()> task);
    /// A deferred task calls it if it has sent something.
    void flush() { host_.flush(); }
    /// Returns an error that says what a call has been waiting for.
    Error timeout_error() const;
    /// Returns true if a call that has failed so may be repeated on the next connection.
    bool may_repeat(const Error& error) const;
    void report(const Error& error) const { events_.on_error(error); }

    /// Returns true if the client would leave a node that is cut off from its cluster.
    bool can_move_on() const { return reconnects_ && host_.address_count() > 1; }
    /// Such a node lets everything wait and then fail. So the client tries the next address when
    /// it has had only slow failures for some seconds.
    void note_failure(Milliseconds begun_at, const Error& error);
    void note_success();

private:
    enum class Phase : std::uint8_t { waiting, dialling, restoring, ready, closing, ended };

    void on_open() override;
    void on_end(const std::optional<Error>& error) override;
    void on_writable() override { advance_jobs(); }
    void on_reply(std::uint16_t channel, const amqp::Method& reply) override;
    void on_delivery(std::uint16_t channel, Incoming delivery) override;
    void on_return(std::uint16_t channel, const broker::MessageContent& message) override;
    void on_confirm(
        std::uint16_t channel, std::uint64_t first, std::uint64_t last, bool accepted) override;
    void on_cancel(std::uint16_t channel) override;
    void on_closed(std::uint16_t channel, const std::optional<Error>& error) override;

    /// Returns null unless the channel is open.
    Channel* find(std::uint16_t number) const;
    void dial();
    void drop_connection(const Error& error);
    void restore_from(Topology::Entries::const_iterator next);
    void on_restored();
    void advance_jobs();
    void on_timer();
    void continue_close();

    Host& host_;
    const Milliseconds timeout_;
    const bool reconnects_;
    const bool connects_in_background_;
    const Events events_;
    SystemClock clock_;
    std::unique_ptr<broker::LoopTimer> timer_;
    Phase phase_ = Phase::waiting;
    std::optional<Error> ending_;
    std::vector<std::shared_ptr<Job>> jobs_;
    std::ptrdiff_t turns_ = 0;

    std::unique_ptr<Transport> transport_;
    std::map<std::uint16_t, ChannelPtr> channels_;
    std::vector<ChannelPtr> spare_channels_;

    /// It is set until the first connection is open.
    Done connected_;
    std::optional<Error> refusal_;
    /// It is set from close() on.
    Done closed_;
    /// It limits connect(), and each step of close().
    Milliseconds deadline_{0};
    bool has_close_deadline_ = false;
    Milliseconds succeeded_at_{0};
    std::optional<Milliseconds> failing_since_;
    /// The next timer drops the connection for this reason.
    std::optional<Error> leaving_;
    std::size_t address_ = 0;
    /// Counts the connections that have failed, or have lasted only briefly, in a row.
    std::size_t failures_ = 0;
    Milliseconds dial_at_{0};
    Milliseconds opened_at_{0};
    std::string last_failure_;

    Topology topology_;
    bool is_restoring_ = false;
    /// A queue that could not be restored is tried again at this time.
    std::optional<Milliseconds> restore_at_;
    /// The entries whose failure has been reported for this connection.
    std::set<Topology::Key> unrestored_;
};

/// Returns how long to wait after so many failures in a row.
[[nodiscard]] Milliseconds backoff(std::size_t failures);

}  // namespace lvt::api
