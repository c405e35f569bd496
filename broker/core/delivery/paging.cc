#include "broker/core/delivery/paging.h"

#include "broker/core/delivery/damage.h"
#include "broker/core/delivery/dead_letter_marks.h"
#include "broker/core/message/message_record.h"

#include <algorithm>
#include <span>

namespace lvt::broker {

namespace {

using ReadKind = storage::ReadPurpose::Kind;

constexpr Milliseconds kPagingPause{20};
constexpr std::size_t kReservedAtOnce = 4096;
constexpr std::size_t kReadBytes = 1024 * 1024;
/// A read has this size if no consumer waits, so that only the first message's expiry matters.
constexpr std::size_t kPeekBytes = 64 * 1024;
constexpr std::size_t kAllPeeksBytes = 16 * 1024 * 1024;
/// When a queue is paged out, its head keeps the queue's share of the limit, within these bounds.
constexpr std::uint64_t kHeadBytesMin = 2 * 1024;
constexpr std::uint64_t kHeadBytesMax = 256 * 1024;
/// One round writes at most this many bytes to the scratch file. A page holds twice as much
/// as the head keeps, and at least kPageBytesMin. One message may exceed that.
constexpr std::uint64_t kPagedAtOnce = 8 * 1024 * 1024;
/// Paging out a message costs as much as this many bytes, in addition to its size.
constexpr std::uint64_t kPagedMessageCost = 400;
constexpr std::uint64_t kPageBytesMin = 8 * 1024;
/// A page of delayed messages has at least this size.
constexpr std::uint64_t kDelayedPageMin = 64 * 1024;
/// This bounds the pages that are not on disk yet, because they still use memory.
constexpr std::uint64_t kUnwrittenPagesMax = 16 * 1024 * 1024;

std::uint64_t share_of_queue(const Topology& topology, std::uint64_t bytes) {
    std::uint64_t queues = 1;
    for (const auto& [name, vhost] : topology.vhosts()) queues += vhost->queues().size();
    return bytes / queues;
}

/// Returns true if no limit of the queue needs its first message before a client does.
bool is_head_timeless(const Queue& queue) {
    return !queue.table && !queue.stream && !queue.entry.settings.message_ttl_ms &&
           queue.earlier_ttls.empty() && !queue.order.head().has_priorities() &&
           queue.order.has_first() && !queue.order.first().message->expires();
}

/// Returns how many bytes stay at the head. A message that far exceeds the queue's share stays only
/// if it may be needed.
std::uint64_t kept_bytes(Queue& queue, std::uint64_t head_bytes, AlarmState alarm) {
    if (!queue.consumers.empty() || !queue.waiting_gets.empty()) return head_bytes;
    if (queue.needs_limit_checks && !(alarm.memory && is_head_timeless(queue))) return head_bytes;
    // Listings need the first message for its age, so a smaller one goes only in an alarm.
    const std::uint64_t large_bytes = alarm.memory ? 2 * head_bytes : std::uint64_t{1} << 20;
    bool is_large = false;
    queue.order.head().for_each_first(
        [&](const Message& first) { is_large |= first.charge() > large_bytes; });
    queue.leaves_head_on_disk = is_large && queue.needs_limit_checks;
    if (is_large) return 0;
    // A large message may follow small ones, so only the first stays in an alarm.
    return alarm.memory ? 1 : head_bytes;
}

/// Returns the mark of a waiting dead letter that has not been read yet, or null.
const MessageLease* awaited_mark(const Queue& queue, storage::Seq seq) {
    const bool is_awaited = queue.held && queue.held->awaits(seq);
    const MessageLease* const lease = is_awaited ? queue.record.leases().find(seq) : nullptr;
    return lease && LeaseRecord::is_dead_letter(*lease) ? lease : nullptr;
}

/// Restores the counts from the stored header, or from the queue's record if that has newer ones.
void restore_counts(
    const Queue& queue, const storage::MessageHeader& header, QueuedMessage& entry) {
    entry.restore_counts(header.delivery_count, header.return_count);
    if (const QueueRecord::Counts* const counts = queue.record.find_counts(entry.seq))
        entry.restore_counts(counts->delivery_count, counts->return_count);
    entry.delivered = entry.acquired_count() > 0 ||
                      (queue.delivered_before && queue.delivered_before->contains(entry.seq));
}

/// Gives a message that has left the cold range to `held`, which awaits it.
void hold_awaited(CoreContext& core, Queue& queue, ReservedMessages& held, QueuedMessage entry) {
    if (const MessageLease* const mark = awaited_mark(queue, entry.seq))
        return resume_dead_letter(core, queue, std::move(entry), *mark);
    queue.count_unacked(*entry.message);
    const MessageLease* const lease =
        &held == queue.held.get() ? queue.record.leases().find(entry.seq) : nullptr;
    // A lease without a secret is that of a delayed retry.
    if (lease && lease->secret == 0) held.count_retry(entry, core.retry_bytes);
    held.add(std::move(entry));
}

/// Returns the first cold seq in [from, to) that `entries` lack, or `to`.
storage::Seq first_unseen(
    const Queue& queue, storage::Seq from, storage::Seq to,
    std::span<const QueuedMessage> entries) {
    if (from >= to) return to;
    for (const storage::SeqRun& run : queue.record.settled().missing({from, to - from})) {
        for (storage::Seq seq = run.first; seq < run.end(); ++seq) {
            if (!entries.empty() && entries.front().seq == seq)
                entries = entries.subspan(1);
            else if (queue.is_cold(seq))
                return seq;
        }
    }
    return to;
}

}  // namespace

void Paging::read(Queue& queue, ReadRequest request) {
    queue.reading = true;
    queue.last_read = ++reads_;
    core_.output.store.emplace_back(std::move(request));
}

std::uint64_t Paging::share_of_reader(const Queue& queue) const {
    return core_.options.resident_bytes_max / (1 + reads_ - queue.last_read);
}

std::size_t Paging::read_bytes(const Queue& queue, bool much) const {
    if (much || queue.delayed || queue.table) return kReadBytes;
    // On average, half of a read is still in memory, and a quarter of the share precedes it.
    if (!queue.consumers.empty() || !queue.waiting_gets.empty())
        return std::clamp<std::uint64_t>(share_of_reader(queue) / 4 * 5, kPeekBytes, kReadBytes);
    // A start reads from every queue, so the queues share one budget.
    return std::clamp<std::uint64_t>(share_of_queue(core_.topology, kAllPeeksBytes), 1, kPeekBytes);
}

void Paging::request_page_in(Queue& queue, bool much) {
    if (queue.stream) return core_.list_to_run(queue);
    if (queue.reading || queue.is_stopped()) return;
    const ColdRange& cold = queue.order.cold();
    read(queue, {queue.uid, cold.from, cold.to, read_bytes(queue, much)});
}

void Paging::read_level(Queue& queue, std::size_t level) {
    if (queue.reading || queue.is_stopped()) return;
    const ColdRange& cold = queue.order.cold();
    const std::size_t bytes = read_bytes(queue, false);
    if (cold.bytes <= bytes) return request_page_in(queue);
    ReadRequest request{queue.uid, queue.order.levels().unread_from(level), cold.to, bytes};
    request.purpose = {ReadKind::level, level};
    const auto [lowest, highest] = queue.order.head().priorities_of(level);
    request.priority_min = stored_priority(lowest);
    request.priority_max = stored_priority(highest);
    read(queue, std::move(request));
}

std::shared_ptr<const PagedPeek> Paging::peek(Queue& queue, const QueuePage& page) {
    load_page(queue, page.id);
    auto peek = std::make_shared<PagedPeek>();
    peek->covered = page.to;
    page_peeks_[page.id] = peek;
    return peek;
}

std::shared_ptr<PagedPeek> Paging::peek(Queue& queue, storage::Seq from, std::size_t bytes_max) {
    auto peek = std::make_shared<PagedPeek>();
    peeks_[queue.uid] = peek;
    peek->from = from;
    const storage::Seq to = queue.stream ? queue.record.next_seq() : queue.order.cold().to;
    read(queue, {queue.uid, from, std::max(from, to), bytes_max, queue.stream != nullptr});
    return peek;
}

Queue* Paging::on_read(LoadedBatch batch) {
    core_.stats.disk_reads += batch.messages.size();
    const ReadKind kind = batch.purpose.kind;
    if (kind == ReadKind::page) return on_arrived(pages_.on_read(std::move(batch)));
    const auto peek = peeks_.extract(batch.queue);
    Queue* const queue = core_.topology.find_queue(batch.queue);
    if (!queue) return nullptr;
    queue->reading = false;
    // This batch was requested before the node lost the stream and became its leader again.
    if (queue->stream && (!peek || peek.mapped()->from != batch.from)) return queue;
    if (peek) {
        PagedPeek& seen = *peek.mapped();
        seen.unreadable = check_batch(*queue, batch);
        seen.damage = batch.damage;
        seen.entries = entries_of(*queue, batch);
        seen.covered = batch.covered;
        seen.is_done = true;
        return queue;
    }
    if (kind == ReadKind::range || !batch.damage.empty())
        page_in(*queue, batch);
    else if (kind == ReadKind::level)
        lift_level(*queue, batch);
    else
        take_reserved(*queue, batch);
    const ColdRange& cold = queue->order.cold();
    for (const auto& held : {&queue->claimed, &queue->held}) {
        if (*held) (*held)->pass(cold.active() ? cold.from : queue->order.next_seq());
    }
    read_reserved(*queue);
    return queue;
}

void Paging::page_in(Queue& queue, LoadedBatch& batch) {
    // The next message of a queue with priorities may be in the damaged part, wherever that is.
    if (batch.purpose.kind == ReadKind::level) batch.from = queue.order.cold().from;
    if (const std::vector<storage::Seq> lost = check_batch(queue, batch); !lost.empty()) {
        batch.covered = lost.front();
        std::erase_if(batch.messages, [&](const auto& one) { return one.seq >= batch.covered; });
    }
    if (!batch.damage.empty() || batch.from > queue.order.cold().from) return;
    std::vector<QueuedMessage> entries = entries_of(queue, batch);
    if (!queue.order.counted()) settle_missing(queue, batch);
    keep_held(queue, entries);
    queue.persistents.add(queue.order.page_in(std::move(entries), batch.covered));
}

void Paging::lift_level(Queue& queue, LoadedBatch& batch) {
    QueueOrder& order = queue.order;
    if (!order.reads_levels()) return;
    std::vector<QueuedMessage> entries = entries_of(queue, batch);
    std::erase_if(entries, [&](const QueuedMessage& one) { return !queue.is_cold(one.seq); });
    // The store also returns messages whose priority it does not know. As far as the batch has
    // every cold message, it shows where the other levels begin.
    std::vector<storage::Seq> ends(
        order.head().levels(), first_unseen(queue, batch.from, batch.covered, entries));
    std::erase_if(entries, [&](const QueuedMessage& one) {
        const std::size_t level = order.head().level_of(*one.message);
        ends[level] = std::min(ends[level], one.seq);
        return level != batch.purpose.number;
    });
    ends.at(batch.purpose.number) = batch.covered;
    for (std::size_t level = 0; level < ends.size(); ++level)
        order.levels().pass(level, batch.from, ends[level]);
    std::erase_if(entries, [&](const QueuedMessage& one) { return take_if_awaited(queue, one); });
    queue.persistents.add(order.lift(std::move(entries)));
    const storage::Seq passed = order.levels().all_read_to();
    queue.persistents.add(order.page_in({}, first_unseen(queue, order.cold().from, passed, {})));
}

bool Paging::take_if_awaited(Queue& queue, const QueuedMessage& entry) {
    for (ReservedMessages* const held : {queue.held.get(), queue.claimed.get()}) {
        if (!held || !held->awaits(entry.seq)) continue;
        Recount recount;
        std::optional<QueuedMessage> taken = queue.order.take_ahead(entry, recount);
        queue.persistents.add(recount);
        if (taken) hold_awaited(core_, queue, *held, std::move(*taken));
        return taken.has_value();
    }
    return false;
}

void Paging::take_reserved(Queue& queue, LoadedBatch& batch) {
    for (const QueuedMessage& entry : entries_of(queue, batch)) take_if_awaited(queue, entry);
    // The store lacks the first requested message if that is still awaited.
    for (ReservedMessages* const held : {queue.held.get(), queue.claimed.get()})
        if (held) held->forget(batch.from);
}

void Paging::read_reserved(Queue& queue) {
    const bool are_claims_due =
        queue.claimed && queue.claimed->awaits() && core_.now.monotonic < queue.claims_until;
    const ReservedMessages* const held = are_claims_due ? queue.claimed.get() : queue.held.get();
    if (!held || !held->awaits()) return;
    const storage::Seq seq = held->first_awaited();
    // Dead letters and messages with priorities can be anywhere, so the others stay in the store.
    const bool is_anywhere = awaited_mark(queue, seq) || queue.order.reads_levels();
    if (queue.is_damaged() || !is_anywhere) return request_page_in(queue, true);
    ReadRequest request{queue.uid, seq, std::max(seq + 1, queue.order.cold().to), kReadBytes};
    request.purpose.kind = ReadKind::reserved;
    request.only = held->first_awaited(kReservedAtOnce);
    read(queue, std::move(request));
}

std::vector<storage::Seq> Paging::check_batch(Queue& queue, const LoadedBatch& batch) {
    const ColdRange& cold = queue.order.cold();
    const storage::Seq from = std::max(cold.from, batch.from);
    if (from >= cold.to) return {};
    if (!batch.damage.empty()) {
        storage::Seq first = from;
        while (first < cold.to && !queue.is_cold(first)) ++first;
        if (first < cold.to) note_damage(core_, queue.entry, batch, first);
        // The settled messages in front of it need no read.
        if (from == cold.from) queue.persistents.add(queue.order.page_in({}, first));
        return {};
    }
    std::vector<storage::Seq> unreadable =
        find_unreadable(queue.entry, batch, from, std::min(cold.to, batch.covered));
    if (!unreadable.empty()) note_damage(core_, queue.entry, batch, unreadable.front());
    return unreadable;
}

void Paging::keep_held(Queue& queue, std::vector<QueuedMessage>& entries) {
    for (ReservedMessages* const held : {queue.held.get(), queue.claimed.get()}) {
        if (!held) continue;
        std::erase_if(entries, [&](const QueuedMessage& entry) {
            if (!held->awaits(entry.seq) || !queue.is_cold(entry.seq)) return false;
            queue.persistents.add(queue.order.deliver_cold(entry));
            hold_awaited(core_, queue, *held, entry);
            return true;
        });
    }
}

std::vector<QueuedMessage> Paging::entries_of(const Queue& queue, LoadedBatch& batch) {
    std::vector<QueuedMessage> entries;
    entries.reserve(batch.messages.size());
    for (LoadedBatch::Stored& stored : batch.messages) {
        if (queue.is_settled(stored.seq) || queue.order.has_left_cold(stored.seq)) continue;
        if (stored.message.has_error()) continue;
        QueuedMessage entry;
        entry.seq = stored.seq;
        entry.message = std::move(*stored.message);
        // See StreamReader::take(). The store's threads count the offsets from 0.
        entry.delivered = batch.is_replay && queue.entry.settings.initial_offset.value_or(0) == 0;
        if (!queue.stream) restore_counts(queue, stored.header, entry);
        entries.push_back(std::move(entry));
    }
    return entries;
}

/// Settles messages that the store lacks. Versions that counted less exactly have left such
/// messages in the records of queues.
void Paging::settle_missing(Queue& queue, const LoadedBatch& batch) {
    const ColdRange& cold = queue.order.cold();
    storage::Seq at = cold.from;
    const auto settle_up_to = [&](storage::Seq end) {
        if (at >= end) return;
        const Milliseconds deadline = core_.now.monotonic + core_.options.state_interval;
        for (const storage::SeqRun& run : queue.record.settled().missing({at, end - at}))
            core_.commits.settle_lost(queue, run, deadline);
    };
    for (const LoadedBatch::Stored& stored : batch.messages) {
        settle_up_to(stored.seq);
        at = std::max(at, stored.seq + 1);
    }
    settle_up_to(std::min(batch.covered, cold.to));
}

void Paging::page_out() {
    // The first read would otherwise have to index a whole journal.
    core_.output.store.emplace_back(FollowJournalRequest{});
    const std::uint64_t limit = core_.options.resident_bytes_max;
    const std::uint64_t enough = limit - limit / 8;
    const std::uint64_t head_bytes =
        std::clamp(share_of_queue(core_.topology, limit), kHeadBytesMin, kHeadBytesMax);
    for_each_large_queue(enough, 2 * head_bytes, [&](Queue& queue) {
        if (queue.persistent)
            queue.order.page_out(queue.stored_end(), kept_bytes(queue, head_bytes, core_.alarm));
    });
    const storage::PageId last = last_page_id_;
    next_page_out_ =
        core_.now.monotonic + (write_pages(enough, head_bytes) ? kPagingPause : Milliseconds(0));
    // If pages were written, a timer must cause the next round, because no other input may come.
    more_ = last_page_id_ != last;
}

/// Calls visit(Queue&) for each queue with more than `large` bytes in memory, as long as all queues
/// together have more than `limit`.
template <class Visit>
void Paging::for_each_large_queue(std::uint64_t limit, std::uint64_t large, Visit&& visit) {
    for (const auto& [name, vhost] : core_.topology.vhosts()) {
        for (const auto& [queue_name, entry] : vhost->queues()) {
            if (core_.topology.resident_bytes() <= limit) return;
            if (entry->here && entry->here->order.resident_bytes() > large) visit(*entry->here);
        }
    }
}

bool Paging::write_pages(std::uint64_t enough, std::uint64_t head_bytes) {
    const std::uint64_t unwritten = unwritten_bytes();
    std::uint64_t messages = 0;
    const auto has_turn = [&] {
        return messages * kPagedMessageCost + unwritten_bytes() - unwritten < kPagedAtOnce;
    };
    // Writes the pages that take(id) returns, until it returns none or enough have been written.
    const auto write = [&](const Queue& queue, auto&& take) {
        while (has_turn() && pages_.scratch().writing_bytes() < kUnwrittenPagesMax &&
               core_.topology.resident_bytes() > enough) {
            const storage::PageId id(last_page_id_.value() + 1);
            std::vector<QueuedMessage> entries = take(id);
            if (entries.empty()) return;
            last_page_id_ = id;
            messages += entries.size();
            pages_.put(queue, id, std::move(entries));
        }
    };
    for (const auto& [name, vhost] : core_.topology.vhosts()) {
        for (const auto& [exchange_name, exchange] : vhost->exchanges()) {
            for (const auto& entry : exchange->delay_queues) {
                Queue* const queue = entry->here.get();
                if (!queue) continue;
                write(*queue, [&](storage::PageId id) {
                    return queue->delayed->page_out(
                        id, kDelayedPageMin, 2 * kHeadBytesMax, queue->stored_end());
                });
            }
        }
    }
    core_.topology.for_each_queue([&](Queue& queue) {
        if (!queue.pending_dead_letters) return;
        write(queue, [&](storage::PageId id) {
            return queue.pending_dead_letters->page_out(
                id, kPageBytesMin, 2 * head_bytes, queue.stored_end());
        });
    });
    const std::uint64_t page_bytes = std::max(2 * head_bytes, kPageBytesMin);
    const std::uint64_t large = head_bytes + page_bytes;
    // Requeued messages stay unless memory is short, because a late ack cannot find a message in a
    // page. After a crash, a whole backlog looks requeued. A missed late ack only repeats a message.
    const std::uint64_t held_max = core_.options.unacked_bytes_max;
    const bool is_short =
        core_.alarm.memory || (held_max > 0 && core_.topology.resident_bytes() >
                                                   core_.options.resident_bytes_max + held_max);
    for_each_large_queue(enough, large, [&](Queue& queue) {
        const bool takes_front = core_.alarm.memory && !queue.loading && !queue.has_damaged_page &&
                                 queue.consumers.empty() && queue.waiting_gets.empty();
        write(queue, [&](storage::PageId id) {
            if (queue.order.resident_bytes() <= large) return std::vector<QueuedMessage>();
            return queue.order.page_out_to(
                {id, kept_bytes(queue, head_bytes, core_.alarm), page_bytes, queue.stored_end()},
                queue.persistent && !is_short,
                takes_front);
        });
    });
    return has_turn();
}

void Paging::read_ahead(Queue& queue) {
    if (queue.order.runs_low(share_of_reader(queue) / 4))
        request_page_in(queue);
    else if (const auto level = queue.order.reads_levels() ? queue.order.low_level() : std::nullopt)
        read_level(queue, *level);
    load_page(queue, queue.order.wanted_page());
}

void Paging::read_fronts(Queue& queue) {
    if (const auto level =
            queue.order.reads_levels() ? queue.order.levels().hidden() : std::nullopt)
        read_level(queue, *level);
    load_page(queue, queue.order.head().hidden_page());
}

void Paging::load_page(Queue& queue, std::optional<storage::PageId> page) {
    if (queue.loading || !page || queue.has_damaged_page) return;
    queue.loading = page;
    pages_.load(*page);
}

void Paging::load_waiting(Queue& queue) {
    while (const auto page = queue.pending_dead_letters->take_wanted_page()) pages_.load(*page);
}

void Paging::load_only(Queue& queue, storage::PageId page, std::vector<storage::Seq> positions) {
    load_page(queue, page);
    chosen_[page] = std::move(positions);
}

std::vector<Queue*> Paging::on_page(const LoadedPage& block) {
    std::vector<Queue*> queues;
    for (Pages::Arrived& page : pages_.on_block(block))
        queues.push_back(on_arrived(std::move(page)));
    return queues;
}

Queue* Paging::on_arrived(std::optional<Pages::Arrived> page) {
    if (!page) return nullptr;
    auto& [uid, id, entries] = *page;
    const auto chosen = chosen_.extract(id);
    const auto peek = page_peeks_.extract(id);
    Queue* const queue = core_.topology.find_queue(uid);
    if (!queue) return nullptr;
    PendingDeadLetters* const pending = queue->pending_dead_letters.get();
    const bool is_of_waiting = pending && pending->is_loading(id);
    if (!is_of_waiting) queue->loading.reset();
    if (entries.empty()) {
        note_damaged_page(core_, *queue);
    } else if (is_of_waiting) {
        pending->page_in(id, std::move(entries));
    } else if (peek) {
        peek.mapped()->entries = entries;
        pages_.put(*queue, id, std::move(entries));
    } else if (chosen) {
        std::vector<QueuedMessage> rest =
            queue->order.page_in_only(id, std::move(entries), chosen.mapped());
        if (!rest.empty()) pages_.put(*queue, id, std::move(rest));
    } else if (queue->delayed)
        queue->delayed->page_in(id, std::move(entries));
    else
        queue->order.page_in(id, std::move(entries));
    return queue;
}

void Paging::retry_pages(Queue& queue) {
    if (!std::exchange(queue.has_damaged_page, false)) return;
    core_.list_to_run(queue);
    const PendingDeadLetters* const pending = queue.pending_dead_letters.get();
    if (!pending) return;
    pending->for_each_page([&](storage::PageId id) {
        if (pending->is_loading(id) && !pages_.is_loading(id)) pages_.load(id);
    });
}

void Paging::drop_pages(const Queue& queue) {
    queue.order.for_each_page([this](const QueuePage& page) { pages_.drop(page.id); });
    if (queue.delayed)
        queue.delayed->for_each_page([this](const auto& page) { pages_.drop(page.id); });
    if (!queue.loading) return;
    chosen_.erase(*queue.loading);
    page_peeks_.erase(*queue.loading);
}

void Paging::drop_waiting_pages(const Queue& queue) {
    if (!queue.pending_dead_letters) return;
    queue.pending_dead_letters->for_each_page([this](storage::PageId id) { pages_.drop(id); });
}

void Paging::reclaim_when_empty() {
    core_.topology.for_each_entry([&](QueueEntry& entry) {
        const QueueRecord* const record = entry.record();
        entry.unreclaimed = record && record->next_seq() > 1;
        if (const auto floor = entry.take_reclaimable())
            core_.output.store.emplace_back(ReclaimRequest{entry.uid, *floor});
    });
}

}  // namespace lvt::broker
