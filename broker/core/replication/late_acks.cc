#include "broker/core/replication/late_acks.h"

#include "broker/core/context/sessions.h"
#include "broker/core/delivery/settlement.h"

#include <algorithm>

namespace lvt::broker {

using storage::Seq;

template <class Visit>
void LateAcks::for_each_live(const std::vector<storage::TargetRun>& runs, Visit&& visit) {
    for (const storage::TargetRun& one : runs) {
        Queue* const queue = core_.topology.find_queue(one.queue);
        if (!queue || queue->stream) continue;
        for (const storage::SeqRun& run : queue->record.settled().missing(one.run)) {
            const Seq end = std::min(run.end(), queue->raft_committed_end);
            for (Seq seq = std::max(run.first, queue->changes.floor()); seq < end; ++seq)
                if (!queue->changes.is_settled(seq)) visit(*queue, seq);
        }
    }
}

bool LateAcks::settle(
    const std::vector<storage::TargetRun>& acked, std::vector<storage::Target>& unread) {
    Messages rest;
    for_each_live(acked, [&](Queue& queue, Seq seq) {
        if (!settle_in_queue(queue, seq, unread)) rest.emplace(queue.uid, seq);
    });
    if (!rest.empty()) settle_unacked(rest, Outcome::ack);
    return rest.empty();
}

std::vector<storage::Target> LateAcks::discard(const std::vector<storage::TargetRun>& rejected) {
    std::vector<storage::Target> unread;
    Messages rest;
    for_each_live(rejected, [&](Queue& queue, Seq seq) {
        if (std::optional<QueuedMessage> entry = take_resident(queue, seq))
            settlement_.discard(queue, std::move(*entry));
        else if (queue.is_cold(seq))
            unread.push_back({queue.uid, seq});
        else
            rest.emplace(queue.uid, seq);
    });
    // A message that is not found there either is on its way to its dead-letter queue.
    if (!rest.empty()) settle_unacked(rest, Outcome::discard);
    return unread;
}

std::optional<QueuedMessage> LateAcks::take_resident(Queue& queue, Seq seq) {
    core_.list_to_run(queue);
    std::optional<QueuedMessage> entry = queue.order.take_at(seq);
    for (ReservedMessages* const held : {queue.claimed.get(), queue.held.get()}) {
        if (entry || !held) continue;
        entry = held->take(seq);
        if (entry) queue.uncount_unacked(*entry->message);
    }
    return entry;
}

bool LateAcks::settle_in_queue(Queue& queue, Seq seq, std::vector<storage::Target>& unread) {
    if (const std::optional<QueuedMessage> entry = take_resident(queue, seq)) {
        core_.settle(queue, seq, *entry->message);
        return true;
    }
    if (!queue.is_cold(seq)) return false;
    if (queue.entry.settings.max_length_bytes && !queue.is_stopped()) {
        unread.push_back({queue.uid, seq});
        return true;
    }
    queue.persistents.add(queue.order.discount_cold(seq));
    queue.persistents.remove(queue.order.drop_cold(seq) ? 1 : 0, 0, 0);
    core_.commits.settle_lost(queue, {seq, 1}, core_.now.monotonic);
    return true;
}

void LateAcks::settle_unacked(Messages& messages, Outcome outcome) {
    sessions_.for_each_channel([&](ChannelState& channel) {
        std::vector<Settle> found;
        const auto search = [&](ConsumerSlot slot, const UnackedList& list) {
            list.for_each([&](const Unacked& one) {
                if (messages.erase({one.queue, one.entry.seq}) > 0)
                    found.push_back({channel.session->id, channel.id, slot, outcome, one.index, 1});
            });
        };
        search(0, channel.gets);
        for (const auto& consumer : channel.consumers)
            if (consumer) search(consumer->slot, consumer->unacked);
        for (const Settle& command : found) settlement_.settle(channel, command);
    });
}

}  // namespace lvt::broker
