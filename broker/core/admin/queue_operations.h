// QueueOperations: operators' requests for the messages of one queue. They browse, search and move
// messages, pause the queue, and watch new messages arrive.
#pragma once

#include "broker/core/admin/administration.h"
#include "broker/core/admin/queue_jobs.h"

namespace lvt::broker {

class Enqueuer;
class StreamReader;
class Streams;

class QueueOperations {
public:
    QueueOperations(
        CoreContext& core, Paging& paging, DeadLetters& dead_letters, QueueLimits& queue_limits,
        Dispatcher& dispatcher, Definitions& definitions, Administration& administration,
        StreamReader& stream_reader, Streams& streams, Enqueuer& enqueuer)
        : core_(core),
          paging_(paging),
          dead_letters_(dead_letters),
          queue_limits_(queue_limits),
          dispatcher_(dispatcher),
          definitions_(definitions),
          administration_(administration),
          stream_reader_(stream_reader),
          streams_(streams),
          enqueuer_(enqueuer),
          jobs_(core.topology) {}

    void administer(AdminId id, PeekMessages& request);
    void administer(AdminId id, MoveMessages& request);
    void administer(AdminId id, const PauseQueue& request);
    void administer(AdminId id, const TailQueue& request);
    void administer(AdminId id, const DiscardDamaged& request);
    void administer(AdminId id, const RestoreMessages& request);
    void administer(AdminId id, const RestoreDelayed& request);
    void administer(AdminId id, const ForgetStreamOffset& request);

    bool has_work() const { return !jobs_.empty() && jobs_.has_work(); }
    std::optional<Milliseconds> next_deadline() const { return jobs_.next_deadline(); }
    /// Advances the jobs. It is called once per turn.
    void resume() {
        if (!jobs_.empty()) run_jobs();
    }

private:
    void run_jobs();
    /// Returns the queue that has the exchange's delayed messages. If there is none on this node,
    /// it answers the request and returns null.
    const Queue* delay_queue_here(AdminId id, ByteView vhost_name, ByteView name);
    /// Returns why no message can move to the target, or nothing if some may.
    std::optional<AdminReply> refuse(const Queue& queue, const MoveMessages& request) const;

    CoreContext& core_;
    Paging& paging_;
    DeadLetters& dead_letters_;
    QueueLimits& queue_limits_;
    Dispatcher& dispatcher_;
    Definitions& definitions_;
    Administration& administration_;
    StreamReader& stream_reader_;
    Streams& streams_;
    Enqueuer& enqueuer_;
    QueueJobs jobs_;
};

}  // namespace lvt::broker
