#include "broker/core/methods/message_picker.h"

#include "broker/core/context/message_counts.h"
#include "broker/core/context/sessions.h"
#include "broker/core/delivery/dispatcher.h"
#include "broker/core/delivery/leases.h"
#include "broker/core/delivery/queue_limits.h"

#include <algorithm>

namespace lvt::broker {

using storage::Seq;

namespace {

constexpr std::size_t kSearchedAtOnce = 4096;
constexpr std::size_t kSearchReadBytes = std::size_t{1024} * 1024;

/// Appends the messages of [from, end) that are in memory, up to a limit. Returns the seq below
/// which all of them were appended.
Seq add_resident(const QueueOrder& order, Seq from, Seq end, std::vector<QueuedMessage>& out) {
    for (std::size_t left = kSearchedAtOnce; left > 0; --left) {
        const QueuedMessage* const next = order.find_from(from);
        if (!next || next->seq >= end) return end;
        out.push_back(*next);
        from = next->seq + 1;
    }
    return from;
}

}  // namespace

void MessagePicker::perform(ChannelState& channel, Pick& command) {
    MessageSearch& search = *command.search;
    Queue* const queue = core_.topology.find_queue(search.queue);
    const bool delivers = queue && !queue->stream && !queue->paused && !queue->is_damaged() &&
                          dispatcher_.may_deliver(*queue) && !dispatcher_.is_held_back(*queue);
    if (!delivers) {
        reads_.erase(search.queue);
        search.at_end = true;
    } else if (!step(channel, *queue, command)) {
        return sessions_.wait_for_queue(channel, *queue, std::move(command));
    }
    core_.effects(channel.session->lane)
        .push_back(
            Confirm{command.session, command.channel, false, command.number, command.number});
}

bool MessagePicker::step(ChannelState& channel, Queue& queue, Pick& command) {
    if (queue.reading || queue.loading) return false;
    MessageSearch& search = *command.search;
    const Seq queue_end = queue.order.next_seq();
    std::vector<QueuedMessage> candidates;
    Seq end = queue_end;
    const auto read = reads_.extract(queue.uid);
    if (read && read.mapped().channel == channel.incarnation) {
        const PagedPeek& peek = *read.mapped().peek;
        candidates = peek.entries;
        end = std::min(end, peek.covered);
    } else if (const auto absent = find_absent(queue.order, search.from)) {
        const QueuedMessage* const resident = queue.order.find_from(search.from);
        if (!resident || resident->seq >= absent->from) {
            search.from = absent->from;
            reads_[queue.uid] = {
                channel.incarnation,
                absent->page ? paging_.peek(queue, *absent->page)
                             : paging_.peek(queue, absent->from, kSearchReadBytes)};
            return false;
        }
        end = absent->from;
    }
    end = add_resident(queue.order, search.from, end, candidates);
    std::erase_if(candidates, [&](const QueuedMessage& entry) {
        return entry.seq < search.from || entry.seq >= end;
    });
    std::ranges::sort(candidates, {}, &QueuedMessage::seq);
    deliver_wanted(channel, queue, command, candidates, end);
    search.at_end = search.at_end || search.from >= queue_end;
    return true;
}

void MessagePicker::deliver_wanted(
    ChannelState& channel, Queue& queue, Pick& command,
    const std::vector<QueuedMessage>& candidates, Seq end) {
    MessageSearch& search = *command.search;
    Consumer* holder = nullptr;
    for (const QueuedMessage& candidate : candidates) {
        search.from = candidate.seq;
        if (search.count_max == 0) return;
        const bool is_committed = !queue.entry.replicated ||
                                  candidate.seq < queue.raft_committed_end ||
                                  !candidate.message->persistent();
        if (!is_committed) {
            core_.commits.request();
            search.at_end = true;
            return;
        }
        if (!is_wanted(queue, search, candidate)) continue;
        Recount recount;
        std::optional<QueuedMessage> entry = queue.order.take_ahead(candidate, recount);
        if (!entry) return load_wanted(queue, search, candidates);
        queue.persistents.add(recount);
        if (queue.needs_limit_checks) core_.list_to_run(queue);
        queue.count_unacked(*entry->message);
        count_consumed(queue, channel, false, entry->delivered);
        ++entry->delivery_count;
        if (!holder) holder = &add_holder(core_, channel, command.slot, queue);
        deliver_to_holder(core_, *holder, queue, std::move(*entry));
        --search.count_max;
    }
    search.from = std::max(search.from, end);
}

bool MessagePicker::is_wanted(
    const Queue& queue, const MessageSearch& search, const QueuedMessage& entry) {
    if (queue.is_settled(entry.seq) || queue.order.is_taken_ahead(entry.seq)) return false;
    const auto expiry = expiry_of(*entry.message, queue);
    return (!expiry || *expiry > core_.wall_ms()) && search.wants(entry.seq, *entry.message);
}

/// Loads the wanted messages of the page in which the search stands. The next step finds them.
void MessagePicker::load_wanted(
    Queue& queue, const MessageSearch& search, const std::vector<QueuedMessage>& candidates) {
    const auto absent = find_absent(queue.order, search.from);
    if (!absent || !absent->page) return;
    std::vector<Seq> wanted;
    for (const QueuedMessage& candidate : candidates) {
        if (wanted.size() == search.count_max) break;
        if (candidate.seq >= search.from && is_wanted(queue, search, candidate))
            wanted.push_back(candidate.seq);
    }
    paging_.load_only(queue, absent->page->id, std::move(wanted));
}

}  // namespace lvt::broker
