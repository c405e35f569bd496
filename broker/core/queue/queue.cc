#include "broker/core/queue/queue.h"

#include "broker/core/queue/duplicate_filter.h"
#include "broker/core/queue/key_table.h"

namespace lvt::broker {

using storage::Lsn;
using storage::Seq;

namespace {

constexpr std::uint64_t kReclaimedShare = 8;
constexpr std::uint64_t kReclaimedBytesMin = 1 << 20;
/// A cold range of this size exceeds the memory of all queues, so the messages behind it would be
/// paged out before their turn.
constexpr std::uint64_t kLongColdBytes = 32 << 20;

}  // namespace

QueueEntry::QueueEntry() = default;
QueueEntry::~QueueEntry() = default;

const QueueRecord* QueueEntry::record() const {
    if (!here) return replica.get();
    return here->persistent ? &here->record : nullptr;
}

void QueueEntry::count_ids() {
    if (here && here->duplicates)
        return ids.set({here->duplicates->size(), here->duplicates->cached(), true});
    const QueueRecord* const kept = record();
    if (!kept) return ids.set({});
    const FilterIds& recorded = kept->deduplication().filter_ids();
    ids.set({recorded.size(), recorded.cached().size(), false});
}

std::optional<Seq> QueueEntry::take_reclaimable() {
    const QueueRecord* const kept = unreclaimed || is_stream ? record() : nullptr;
    if (!kept) return std::nullopt;
    if (const StreamRecord* const log = kept->stream(); log && kept->settled().floor() > 1) {
        // A reclaim rewrites the tables at the floor, so it waits for a share of the stream.
        const std::uint64_t dropped = log->dropped_bytes() - reclaimed_bytes.value_or(0);
        if (!reclaimed_bytes || dropped > log->bytes() / kReclaimedShare) {
            reclaimed_bytes = log->dropped_bytes();
            return kept->settled().floor();
        }
    }
    if (!unreclaimed) return std::nullopt;
    if (kept->count() > 0) {
        if (kept->stream() != nullptr) return std::nullopt;
        // A backlog that shrinks causes no retirement, from which the store would learn its floor.
        const std::uint64_t bytes = kept->bytes();
        const std::uint64_t peak = std::max(bytes, reclaimed_bytes.value_or(0));
        const bool is_due =
            !reclaimed_bytes || peak - bytes > std::max(kReclaimedBytesMin, peak / kReclaimedShare);
        reclaimed_bytes = is_due ? bytes : peak;
        if (!is_due || kept->settled().floor() == 1) return std::nullopt;
        return kept->settled().floor();
    }
    unreclaimed = false;
    return kept->settled().floor();
}

Queue::Queue(QueueEntry& of, std::uint64_t& gauge, QueueTotals& totals)
    : entry(of),
      uid(of.uid),
      persistent(of.persistent),
      order(gauge, totals.messages_ready, of.settings.max_priority),
      unacked(totals.messages_unacknowledged) {
    consumers.set_single_active(of.settings.single_active_consumer);
    if (!of.is_stream) return;
    stream = std::make_unique<StreamLog>(gauge, of.settings.initial_offset.value_or(0));
    needs_limit_checks = true;
}

Queue::~Queue() = default;

void Queue::apply(Lsn lsn, const QueueLogEntry& committed) {
    const Seq recorded_end = record.next_seq();
    record.apply(lsn, committed);
    if (duplicates) duplicates->on_recorded(committed);
    if (const auto* const messages = std::get_if<MessagesEntry>(&committed)) {
        // The record counts the seqs in front of these messages as settled.
        if (recorded_end < messages->run.first)
            changes.on_committed(
                {{recorded_end, messages->run.first - recorded_end}}, record.settled().floor());
        // The next messages reuse this memory while the processor still has it in its cache.
        if (!stream && order.cold().bytes > kLongColdBytes) order.page_out(stored_end(), 0);
    } else if (const auto* const settled = std::get_if<storage::SettledEntry>(&committed)) {
        changes.on_committed(settled->runs, record.settled().floor());
        order.forget_settled(settled->runs, record.settled().floor());
    }
}

std::uint64_t listed_ready(const Queue& queue) {
    return queue.order.ready() + (queue.table ? queue.table->entries().size() : 0);
}

const Queue& contents_of(const QueueEntry& entry) {
    if (entry.here) return *entry.here;
    static std::uint64_t gauge = 0;
    static QueueTotals totals;
    static QueueEntry none;
    static const Queue empty(none, gauge, totals);
    return empty;
}

SeqSet Queue::returned() const {
    SeqSet out;
    const ColdRange& cold = order.cold();
    if (cold.active() && delivered_before) {
        const Seq cold_end = std::min(cold.to, delivered_before->end);
        if (cold_end > cold.from) out.insert_run({cold.from, cold_end - cold.from});
        for (const storage::SeqRun& run : delivered_before->exactly.all_runs()) out.insert_run(run);
    }
    order.for_each_resident([&](const QueuedMessage& entry) {
        if (entry.delivered) out.insert(entry.seq);
    });
    order.for_each_page([&](const QueuePage& page) {
        for (const storage::SeqRun& run : page.delivered) out.insert_run(run);
    });
    return out;
}

std::vector<storage::SeqRun> Queue::handed_out() const {
    if (stream) return {};
    SeqSet others = record.settled();
    order.for_each_resident([&](const QueuedMessage& entry) {
        if (!entry.delivered) others.insert(entry.seq);
    });
    for (const storage::SeqRun& cold : order.cold_runs()) {
        const Seq from = std::max(cold.first, delivered_before ? delivered_before->end : 0);
        if (from >= cold.end()) continue;
        static const SeqSet none;
        const SeqSet& exactly = delivered_before ? delivered_before->exactly : none;
        for (const storage::SeqRun& run : exactly.missing({from, cold.end() - from}))
            others.insert_run(run);
    }
    return others.missing({1, order.next_seq() - 1});
}

void Queue::add_leasing(Consumer& consumer) {
    // The deliveries of a stream hold no messages.
    if (stream) return;
    if (!leased) leased = std::make_shared<MessageTally>();
    consumer.unacked.count_in(leased);
    leasing.push_back(consumer);
}

void Queue::restore(std::uint64_t now_ms) {
    const Seq next = record.next_seq();
    if (record.delivering() || !record.delivered().empty()) {
        auto before = std::make_unique<DeliveredBefore>();
        if (record.delivering()) before->end = next;
        for (const storage::SeqRun& run : record.delivered()) before->exactly.insert_run(run);
        delivered_before = std::move(before);
    }
    changes.on_committed({}, record.settled().floor());
    raft_committed_end = next;
    if (stream) {
        stream->restore(record.stream(), record.settled().floor(), next, now_ms);
        return count_stream();
    }
    persistents = {record.count(), record.bytes(), record.body_bytes()};
    order.restore(
        next,
        {record.settled().floor(),
         next,
         persistents.count,
         persistents.bytes,
         persistents.body_bytes},
        record.exact());
    needs_limit_checks = needs_limit_checks || record.expiring();
}

}  // namespace lvt::broker
