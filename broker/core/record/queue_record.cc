#include "broker/core/record/queue_record.h"

#include "broker/core/message/message.h"

#include <algorithm>

namespace lvt::broker {

using storage::Lsn;
using storage::Seq;
using storage::SeqRun;

namespace {

/// This estimates the header, exchange, routing key and properties of a typical message.
constexpr std::uint64_t kUsualHeadBytes = sizeof(Message) + 32;

}  // namespace

QueueRecord::QueueRecord(const storage::QueueState& state, Lsn as_of)
    : as_of_(as_of),
      next_seq_(state.next_seq),
      expiring_(state.expiring),
      delivering_(state.delivering),
      delivered_(state.delivered) {
    settled_.raise_floor(state.floor);
    for (const SeqRun& run : state.settled) settled_.insert_run(run);
    for (const Counts& counts : state.counts) {
        const Seq message = LeaseRecord::message_of(counts.seq);
        // A version without leases keeps their entries after the messages are settled.
        if (StreamRecord::is_part(counts.seq))
            change_stream().apply(counts);
        else if (!LeaseRecord::is_part(counts.seq))
            counts_[counts.seq] = counts;
        else if (lives(message) && counts_.contains(message))
            leases_.apply(counts);
        else if (DeduplicationRecord::is_part(counts.seq))
            deduplication_.apply(counts);
    }
    live_ = next_seq_ - 1 - settled_.size();
    exact_ = state.live_body_bytes && live_ == state.live_messages;
    expiring_ = expiring_ || !exact_;
    const std::uint64_t heads = std::min(state.live_bytes, live_ * kUsualHeadBytes);
    body_bytes_ = state.live_body_bytes.value_or(state.live_bytes - heads);
}

StreamRecord& QueueRecord::change_stream() {
    if (stream_.use_count() != 1)
        stream_ = std::make_shared<StreamRecord>(stream_ ? *stream_ : StreamRecord());
    return *stream_;
}

void QueueRecord::raise_next(Seq next) {
    if (next <= next_seq_) return;
    settled_.insert_run({next_seq_, next - next_seq_});
    next_seq_ = next;
}

/// Within a commit of an earlier version, messages may be in any order.
void QueueRecord::apply(Lsn lsn, const MessagesEntry& entry) {
    const std::uint64_t live_before = live_;
    if (entry.run.first >= next_seq_) {
        raise_next(entry.run.first);
        next_seq_ = entry.run.end();
        live_ += entry.run.count;
    } else {
        raise_next(entry.run.end());
        live_ += settled_.erase_run(entry.run);
    }
    // A replica whose copy starts over may store messages that it has already.
    const std::uint64_t added = live_ - live_before;
    if (lsn <= as_of_ || added == 0) return;
    body_bytes_ += entry.body_bytes;
    unsized_ += entry.run.count - added;
    expiring_ = expiring_ || entry.expires;
}

void QueueRecord::apply(Lsn lsn, const storage::SettledEntry& entry) {
    for (const SeqRun& run : entry.runs) settle(lsn, run);
}

void QueueRecord::apply(Lsn lsn, const storage::FloorEntry& entry) {
    settle(lsn, {1, entry.floor - 1});
}

void QueueRecord::settle(Lsn lsn, SeqRun run) {
    if (run.count == 0) return;
    raise_next(run.end());
    const std::uint64_t lived = settled_.insert_run(run);
    if (stream_) change_stream().drop_below(settled_.floor());
    if (lived == 0) return;
    live_ -= lived;
    deduplication_.release(run);
    if (!counts_.empty()) {
        erase_run(counts_, run);
        leases_.erase(run);
    }
    if (lsn > as_of_) unsized_ += lived;
    if (live_ > 0) return;
    body_bytes_ = unsized_ = 0;
    expiring_ = false;
    exact_ = true;
}

void QueueRecord::apply(Lsn lsn, const storage::CountsEntry& entry) {
    if (entry.seq != storage::kBodyBytesSeq) {
        const Counts counts{entry.seq, entry.delivery_count, entry.return_count};
        if (lives(entry.seq))
            counts_[entry.seq] = counts;
        else if (LeaseRecord::is_part(entry.seq) && lives(LeaseRecord::message_of(entry.seq)))
            leases_.apply(counts);
        else if (
            const auto message = DeduplicationRecord::message_of(counts);
            message ? lives(*message) : DeduplicationRecord::is_part(entry.seq))
            deduplication_.apply(counts);
        if (!StreamRecord::is_part(entry.seq)) return;
        change_stream().apply(counts);
        // A segment may be older than the floor: in a replayed commit, or in a replica's copy.
        stream_->drop_below(settled_.floor());
        return;
    }
    if (lsn <= as_of_) return;
    body_bytes_ = std::uint64_t{entry.delivery_count} << 32 | entry.return_count;
    unsized_ = 0;
    exact_ = true;
}

void QueueRecord::apply(Lsn, const storage::DeliveringEntry&) {
    delivering_ = true;
    delivered_.clear();
}

void QueueRecord::apply(Lsn, const storage::DeliveredAtStopEntry& entry) {
    delivering_ = false;
    delivered_ = entry.runs;
    // The transient messages among them no longer exist, but their seqs must not be reused.
    if (!delivered_.empty()) raise_next(delivered_.back().end());
}

std::uint64_t QueueRecord::body_bytes() const {
    return body_bytes_ - body_bytes_ / std::max<std::uint64_t>(live_ + unsized_, 1) * unsized_;
}

std::uint64_t QueueRecord::bytes() const { return body_bytes() + live_ * kUsualHeadBytes; }

const QueueRecord::Counts* QueueRecord::find_counts(Seq seq) const {
    const auto found = counts_.find(seq);
    return found == counts_.end() ? nullptr : &found->second;
}

storage::QueueState QueueRecord::state(storage::QueueUid queue) const {
    storage::QueueState state;
    state.queue = queue;
    state.next_seq = next_seq_;
    state.floor = settled_.floor();
    state.settled = settled_.runs();
    state.live_messages = live_;
    state.live_bytes = bytes();
    if (exact()) state.live_body_bytes = body_bytes_;
    state.expiring = expiring();
    state.delivering = delivering_;
    state.delivered = delivered_;
    state.counts.reserve(counts_.size() + 2 * leases_.all().size());
    for (const auto& [seq, counts] : counts_) state.counts.push_back(counts);
    if (stream_) stream_->append_to(state.counts);
    leases_.append_to(state.counts);
    deduplication_.append_to(state.counts);
    return state;
}

}  // namespace lvt::broker
