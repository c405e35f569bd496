// NodeProbe: the kit's part of one running node.
#pragma once

#include "broker/core/api/pending_work.h"
#include "broker/testkit/faults/fault_injector.h"
#include "broker/testkit/faults/sqs_faults.h"
#include "broker/testkit/recorder.h"

#include <functional>
#include <memory>
#include <optional>
#include <vector>

namespace lvt::sqs {
class Endpoint;
}  // namespace lvt::sqs

namespace lvt::testkit {

class QueueBrowse;

/// This is the state of a node at the end of one turn.
struct NodeStatus {
    struct Queue {
        Bytes vhost;
        /// A queue of delayed messages has the name of its exchange.
        Bytes name;
        bool is_delay_queue = false;
        bool is_replicated = false;
        /// This node sends the messages of a replicated queue there.
        cluster::NodeId leader;
        /// This node has the messages. The fields below are set only then.
        bool is_here = false;
        std::uint64_t ready = 0;
        std::uint64_t unacked = 0;
        std::size_t consumers = 0;
        /// It has ready messages that a consumer would get.
        bool has_deliveries = false;
        /// This part of `ready` is in the SQS endpoint, where only SQS clients can get it.
        std::uint64_t fetched_ahead = 0;
    };
    struct Consumer {
        Bytes vhost;
        Bytes queue;
        Bytes description;
    };

    unsigned node = 0;
    bool is_isolated = false;
    /// See Recorder::activity().
    std::uint64_t activity = 0;
    std::uint64_t own_activity = 0;
    broker::PendingWork work;
    /// The kit's clock may advance this far before a timer is due.
    std::optional<Milliseconds> next_deadline_in;
    /// Each sentence names something that a client of this node has not finished.
    std::vector<Bytes> held;
    std::vector<Consumer> consumers;
    std::vector<Queue> queues;
};

/// Only the core's thread may use it once that runs, except for post().
class NodeProbe {
public:
    /// Makes itself the observer of `core`. All must outlive its last use.
    NodeProbe(unsigned node, broker::Core& core, SharedState& kit);

    /// The SQS endpoint and the lane's sessions report to the recorder.
    Recorder& recorder() { return recorder_; }
    /// Must be called before the thread starts. `sqs` may be null. `arm_sqs` must set the real
    /// timer for the endpoint's next deadline.
    void connect(
        broker::CoreThread& thread, broker::Lane& lane, sqs::Endpoint* sqs,
        std::function<void()> arm_sqs);

    /// The function gets each step of the clock, for delays that run in real time too. It must be set
    /// before the thread starts.
    void set_on_advance(std::function<void(Milliseconds)> call) { on_advance_ = std::move(call); }
    /// Requires connect() with an endpoint.
    sqs::RequestTap& sqs_tap() { return *sqs_faults_; }

    unsigned node() const { return recorder_.node(); }
    void post(std::function<void()> action) { thread_->loop().post(std::move(action)); }

    // The following functions must be called between two turns.

    /// Runs the timers that are due by the kit's clock, and returns the state after that.
    NodeStatus inspect();
    /// Returns true if a socket has input that the node is going to read.
    bool has_input();
    /// Returns the bindings of the exchange as text, or nothing if there is no such exchange.
    std::optional<Bytes> describe_bindings(ByteView vhost, ByteView exchange) const;
    /// Returns true if any virtual host has a queue or an exchange with this name.
    bool has_name(ByteView name) const;
    /// Begins to read the queue's messages. Returns null if this node does not have them. An
    /// isolated node is about to lose those of replicated queues.
    std::shared_ptr<QueueBrowse> browse(
        ByteView vhost, ByteView queue, std::uint64_t count, bool is_isolated);
    bool has_begun(const QueueBrowse& browse) const;
    /// Counts the consumers of the queue among this node's AMQP clients.
    std::size_t count_consumers(ByteView vhost, ByteView queue);
    /// See Kit::prepare_outage().
    void prepare_outage(bool keeps_clients);
    void note_advance(Milliseconds step) const { on_advance_(step); }
    void fire_now(const Fault& fault);
    void release(std::uint64_t rule);
    /// Releases the rules for a reset, and drops the messages that they hold back. Some of those are
    /// still in sockets, and are dropped until the next empty_queues().
    void discard(const std::vector<std::uint64_t>& rules);
    /// Starts to drop all messages. It counts as a task of the node until it is durable.
    void empty_queues();

private:
    void request_empty_queues();
    void list_queues(NodeStatus& out) const;
    void list_clients(NodeStatus& out);
    void list_connections(NodeStatus& out);

    broker::Core& core_;
    SharedState& kit_;
    Recorder recorder_;
    broker::CoreThread* thread_ = nullptr;
    broker::Lane* lane_ = nullptr;
    sqs::Endpoint* sqs_ = nullptr;
    std::function<void()> arm_sqs_;
    std::function<void(Milliseconds)> on_advance_;
    std::optional<FaultInjector> injector_;
    std::optional<SqsFaults> sqs_faults_;
    std::vector<std::weak_ptr<QueueBrowse>> browses_;
    /// So many requests to empty the queues have no answer yet.
    int emptying_ = 0;
};

}  // namespace lvt::testkit
