#include "broker/core/admin/queue_reset.h"

#include "broker/core/context/sessions.h"
#include "broker/core/stream/retention.h"

#include <algorithm>
#include <vector>

namespace lvt::broker {
namespace {

/// Every delay, retry and lease ends within this time, which is a century.
constexpr std::uint64_t kLongestWaitMs = 3'153'600'000'000;

}  // namespace

void QueueReset::administer(AdminId id, const EmptyQueues&) {
    drop_unacknowledged();
    AdminReply reply;
    core_.topology.for_each_queue([&](Queue& queue) {
        if (!drop_waiting(queue)) ++reply.left;
    });
    administration_.answer_when_durable(id, std::move(reply));
}

/// A client's later ack or reject of a dropped message has no effect.
void QueueReset::drop_unacknowledged() {
    std::vector<ChannelState*> holding_copies;
    sessions_.for_each_channel([&](ChannelState& channel) {
        const SessionState& session = *channel.session;
        const bool keeps_copies = session.traits.times_own_messages;
        bool holds = false;
        const auto drop = [&](ConsumerSlot slot, UnackedList& list) {
            if (!list.oldest()) return;
            holds = true;
            if (keeps_copies) return;
            settlement_.settle(
                channel, {session.id, channel.id, slot, Outcome::ack, 0, list.next_index()});
        };
        drop(0, channel.gets);
        for (const auto& consumer : channel.consumers)
            if (consumer) drop(consumer->slot, consumer->unacked);
        if (holds && keeps_copies) holding_copies.push_back(&channel);
    });
    // The SQS endpoint forgets its messages in flight with their channel, which requeues them.
    for (ChannelState* const channel : holding_copies)
        sessions_.fail(*channel, {amqp::ReplyCode::precondition_failed, "the queue was reset"});
}

bool QueueReset::drop_waiting(Queue& queue) {
    if (queue.stream) {
        drop_stream_messages(core_, queue);
        std::vector<Bytes> names;
        for (const auto& [name, offset] : queue.stream->record().offsets()) names.push_back(name);
        for (const Bytes& name : names) streams_.forget_offset(queue, name);
        core_.list_to_run(queue);
        return queue.order.ready() == 0;
    }
    const auto drop = [&](const QueuedMessage& entry) {
        core_.settle(queue, entry.seq, *entry.message);
    };
    const std::uint64_t end_ms = core_.wall_ms() + kLongestWaitMs;
    for (ReservedMessages* const reserved : {queue.held.get(), queue.claimed.get()}) {
        if (!reserved) continue;
        if (reserved->awaits()) return false;
        while (!reserved->empty()) {
            const QueuedMessage entry = reserved->take_first().entry;
            queue.uncount_unacked(*entry.message);
            drop(entry);
        }
    }
    if (PendingDeadLetters* const pending = queue.pending_dead_letters.get()) {
        while (const auto entry = pending->take_any()) drop(*entry);
        paging_.load_waiting(queue);
        if (pending->size() > 0) return false;
    }
    if (DelayedMessages* const delayed = queue.delayed.get()) {
        while (const auto entry = delayed->take_due(end_ms)) drop(*entry);
        paging_.load_page(queue, delayed->wanted_page(end_ms));
        if (delayed->size() > 0) return false;
    }
    dispatcher_.purge(queue);
    core_.list_to_run(queue);
    return true;
}

}  // namespace lvt::broker
