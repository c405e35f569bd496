#include "broker/core/admin/queue_operations.h"

#include "broker/core/admin/delayed_jobs.h"
#include "broker/core/admin/discard_job.h"
#include "broker/core/admin/move_job.h"
#include "broker/core/admin/peek_job.h"
#include "broker/core/admin/stream_peek_job.h"
#include "broker/core/api/tables.h"
#include "broker/core/commit/queue_log.h"
#include "broker/core/context/permission_check.h"
#include "broker/core/delivery/enqueuer.h"
#include "broker/core/queue/page_codec.h"
#include "broker/core/stream/streams.h"

namespace lvt::broker {

namespace {

AdminReply refusal_of_table(const Queue& queue) {
    return {
        AdminOutcome::invalid, fmt::format("queue '{}' {}", queue.entry.name, kTableRefusal), 0};
}

}  // namespace

const Queue* QueueOperations::delay_queue_here(AdminId id, ByteView vhost_name, ByteView name) {
    const VirtualHost* const vhost = core_.topology.find_vhost(vhost_name);
    const Exchange* const exchange = vhost ? vhost->find_exchange(name) : nullptr;
    const QueueEntry* const entry = exchange ? exchange->delay_queue() : nullptr;
    if (!entry)
        administration_.answer(id, {AdminOutcome::not_found, Bytes(name), 0});
    else if (!entry->here)
        administration_.answer(id, {AdminOutcome::unavailable, "another node has the messages", 0});
    return entry ? entry->here.get() : nullptr;
}

void QueueOperations::administer(AdminId id, PeekMessages& request) {
    const Queue* const queue = request.of_exchange
                                   ? delay_queue_here(id, request.vhost, request.queue)
                                   : administration_.queue_here(id, request.vhost, request.queue);
    if (!queue) return;
    if (queue->delayed)
        return jobs_.add(
            std::make_unique<DelayedPeekJob>(id, *queue, core_, paging_, std::move(request)));
    if (queue->stream)
        return jobs_.add(
            std::make_unique<StreamPeekJob>(id, queue->uid, stream_reader_, std::move(request)));
    jobs_.add(std::make_unique<PeekJob>(id, queue->uid, paging_, std::move(request)));
}

void QueueOperations::administer(AdminId id, MoveMessages& request) {
    const Queue* const queue = request.of_exchange
                                   ? delay_queue_here(id, request.vhost, request.queue)
                                   : administration_.queue_here(id, request.vhost, request.queue);
    if (!queue) return;
    if (auto refused = refuse(*queue, request))
        return administration_.answer(id, std::move(*refused));
    if (queue->delayed)
        return jobs_.add(
            std::make_unique<DelayedDropJob>(id, *queue, core_, paging_, std::move(request)));
    jobs_.add(
        std::make_unique<MoveJob>(
            id, *queue, core_, paging_, dead_letters_, dispatcher_, std::move(request)));
}

std::optional<AdminReply> QueueOperations::refuse(
    const Queue& queue, const MoveMessages& request) const {
    if (queue.stream)
        return AdminReply{AdminOutcome::invalid, "messages cannot be removed from a stream", 0};
    if (queue.delayed && request.to != MoveMessages::To::nowhere)
        return AdminReply{AdminOutcome::invalid, "delayed messages can only be dropped", 0};
    if (request.to != MoveMessages::To::queue) return std::nullopt;
    const VirtualHost& vhost = *queue.entry.vhost;
    const QueueEntry* const target = vhost.find_queue(request.target);
    const auto invalid = [](std::string text) {
        return AdminReply{AdminOutcome::invalid, std::move(text), 0};
    };
    if (!target) return invalid(fmt::format("there is no queue '{}'", request.target));
    if (target == &queue.entry) return invalid("the messages are in this queue already");
    const std::optional<Principal>& mover = request.principal;
    if (mover && !has_right(core_.topology, *mover, vhost, Right::write, request.target))
        return invalid(
            fmt::format("user '{}' may not write to queue '{}'", mover->user, request.target));
    return std::nullopt;
}

void QueueOperations::administer(AdminId id, const PauseQueue& request) {
    Queue* const queue = administration_.queue_here(id, request.vhost, request.queue);
    if (!queue) return;
    if (queue->table && request.paused) return administration_.answer(id, refusal_of_table(*queue));
    if (queue->entry.replicated) {
        ChangeDefinitions change;
        change.commands.push_back(Definitions::pausing(queue->uid, request.paused));
        return administration_.administer(id, change);
    }
    definitions_.pause(*queue, request.paused);
    administration_.answer_when_durable(id, {});
}

void QueueOperations::administer(AdminId id, const TailQueue& request) {
    Queue* const queue = administration_.queue_here(id, request.vhost, request.queue);
    if (!queue) return;
    // A table has the messages of all topics, whatever the user's topic permissions.
    if (queue->table) return administration_.answer(id, refusal_of_table(*queue));
    if (!queue->tail) queue->tail = std::make_unique<MessageTail>();
    queue->tail->asked(core_.now.monotonic);
    queue_limits_.arm(*queue, queue->tail->end());
    MessagePreviews seen = queue->tail->messages(request.after, queue->order.next_seq());
    // The positions of a stream's messages are offsets, as when it is browsed.
    for (MessagePreview& one : seen.messages) one.position -= queue->stream ? 1 : 0;
    AdminReply reply;
    reply.seen = std::make_shared<const MessagePreviews>(std::move(seen));
    administration_.answer(id, std::move(reply));
}

void QueueOperations::administer(AdminId id, const DiscardDamaged& request) {
    const Queue* const queue = core_.topology.find_queue(request.queue);
    if (!queue) return administration_.answer(id, {AdminOutcome::not_found, {}, 0});
    jobs_.add(std::make_unique<DiscardJob>(id, *queue, core_, paging_));
}

void QueueOperations::administer(AdminId id, const RestoreMessages& request) {
    Result<std::vector<QueueLogEntry>> changes = QueueLogReader().read_all(request.payload);
    if (changes.has_error())
        return administration_.answer(id, {AdminOutcome::invalid, changes.error().message, 0});
    core_.commits.add_agreed(request.payload, std::move(*changes));
    core_.commits.request();
    administration_.answer_when_durable(id, {});
}

void QueueOperations::administer(AdminId id, const RestoreDelayed& request) {
    const VirtualHost* const vhost = core_.topology.find_vhost(request.vhost);
    const Exchange* const exchange = vhost ? vhost->find_exchange(request.exchange) : nullptr;
    if (!exchange || !exchange->delays)
        return administration_.answer(id, {AdminOutcome::not_found, request.exchange, 0});
    // The first delay queue is this node's own. It passes its messages on to the replicated one.
    const QueueEntry& own = *exchange->delay_queues.front();
    if (own.replicated) return administration_.answer(id, {AdminOutcome::unavailable, {}, 0});
    Queue* const queue = own.here.get();
    for (LoadedBatch::Stored& stored : load(core_.pool, *request.messages).messages) {
        if (stored.message.has_value())
            (void)enqueuer_.enqueue({&queue, 1}, std::move(*stored.message), Origin::broker);
    }
    core_.commits.request();
    administration_.answer_when_durable(id, {});
}

void QueueOperations::administer(AdminId id, const ForgetStreamOffset& request) {
    Queue* const queue = administration_.queue_here(id, request.vhost, request.queue);
    if (!queue) return;
    if (!queue->stream || !streams_.forget_offset(*queue, request.name))
        return administration_.answer(id, {AdminOutcome::not_found, request.name, 0});
    administration_.answer_when_durable(id, {});
}

void QueueOperations::run_jobs() {
    for (AdminAnswer& done : jobs_.step())
        administration_.answer_when_durable(done.id, std::move(done.reply));
}

}  // namespace lvt::broker
