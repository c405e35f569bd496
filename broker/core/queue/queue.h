// Queue: the messages and consumers of a queue, at the node that has them. What all nodes know of it is its QueueEntry.
//
//   record     what is true of it on disk, changed by committed entries alone
//   changes    what became of its messages since
//   order      what it hands out, and in which order
//   consumers  who gets it
#pragma once

#include "broker/core/api/message_stats.h"
#include "broker/core/api/stats_history.h"
#include "broker/core/api/turn.h"
#include "broker/core/queue/consumer_round.h"
#include "broker/core/queue/delayed_messages.h"
#include "broker/core/queue/message_tail.h"
#include "broker/core/queue/pending_dead_letters.h"
#include "broker/core/queue/queue_changes.h"
#include "broker/core/queue/queue_entry.h"
#include "broker/core/queue/queue_order.h"
#include "broker/core/queue/reserved_messages.h"
#include "broker/core/queue/stream_log.h"
#include "broker/core/queue/ttl_history.h"
#include "broker/core/record/queue_record.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

namespace lvt::broker {

class DuplicateFilter;
class KeyTable;

/// A channel, named so that one that is gone is not found.
struct ChannelKey {
    LaneIndex lane = 0;
    SessionId session;
    ChannelId channel;
    /// Tells the channel from a later one of the same number.
    std::uint64_t incarnation = 0;
};

/// Persistent messages that are not done with, counted at once.
struct PersistentMessages {
    std::uint64_t count = 0;
    std::uint64_t bytes = 0;
    std::uint64_t body_bytes = 0;

    void add(const Message& message) {
        ++count;
        bytes += message.charge();
        body_bytes += message.body().size();
    }
    void remove(std::uint64_t messages, std::uint64_t all_bytes, std::uint64_t of_bodies) {
        count -= std::min(count, messages);
        bytes -= std::min(bytes, all_bytes);
        body_bytes -= std::min(body_bytes, of_bodies);
    }
    void remove(const Message& message) { remove(1, message.charge(), message.body().size()); }
    void add(const Recount& recount) {
        count += static_cast<std::uint64_t>(recount.messages);
        bytes += static_cast<std::uint64_t>(recount.bytes);
        body_bytes += static_cast<std::uint64_t>(recount.body_bytes);
    }
};

/// Which messages an earlier process may have handed out: those below `end`, or exactly these.
struct DeliveredBefore {
    storage::Seq end = 0;
    SeqSet exactly;

    bool contains(storage::Seq seq) const { return seq < end || exactly.contains(seq); }
};

struct Queue {
    /// `gauge`: see QueueOrder. `totals` of its virtual host must outlive it.
    Queue(QueueEntry& of, std::uint64_t& gauge, QueueTotals& totals);
    ~Queue();

    /// Its commit is durable.
    void apply(storage::Lsn lsn, const QueueLogEntry& committed);
    /// Makes the order anew of what the record says: all that lives is in the store.
    /// `now_ms` is the message clock, which only a stream needs.
    void restore(std::uint64_t now_ms = 0);
    /// Updates a stream's `order` and `persistents`, which statistics and commits read.
    void count_stream() {
        const ColdRange all = stream->range();
        order.count_as_cold(all);
        persistents = {all.count, all.bytes, all.body_bytes};
    }
    /// Returns the seq below which a stream's messages survive every crash and failover.
    storage::Seq committed_end() const {
        if (stream->is_in_memory) return stream->end();
        return entry.replicated ? std::max(raft_committed_end, record.next_seq())
                                : record.next_seq();
    }
    /// Ready messages that were handed out before.
    SeqSet returned() const;
    /// All that clients have had and the record does not know to be settled: returned, in hand, or settled just now.
    std::vector<storage::SeqRun> handed_out() const;
    /// The first ready message, which is in memory, may be handed out.
    bool is_first_committed() const {
        if (!entry.replicated) return true;
        const QueuedMessage& first = order.first();
        return first.seq < raft_committed_end || !first.message->persistent();
    }
    bool is_settled(storage::Seq seq) const {
        return changes.is_settled(seq) || record.settled().contains(seq);
    }
    /// Returns the seq from which persistent messages wait for their commits.
    storage::Seq stored_end() const { return persistent ? record.next_seq() : UINT64_MAX; }
    /// Returns true if the message is ready, and only the store has it.
    bool is_cold(storage::Seq seq) const {
        const ColdRange& cold = order.cold();
        return cold.from <= seq && seq < cold.to && !is_settled(seq) && !order.has_left_cold(seq);
    }
    /// Returns true if one of its ready messages cannot be read from disk.
    bool is_damaged() const {
        if (has_damaged_page) return true;
        const ColdRange& cold = order.cold();
        return cold.from <= damaged_at && damaged_at < cold.to && !is_settled(damaged_at);
    }
    /// Returns true if that message is the next one that would have to be read.
    bool is_stopped() const {
        return has_damaged_page || (damaged_at == order.cold().from && is_damaged());
    }
    /// Counts the dead letters and due messages that wait for their targets.
    std::uint64_t waiting() const {
        return pending_dead_letters ? pending_dead_letters->size() : 0;
    }
    /// Returns how many of these wait for disk space.
    std::size_t awaiting_disk() const {
        return pending_dead_letters ? pending_dead_letters->count_for(PendingDeadLetters::kDisk)
                                    : 0;
    }
    /// Adds a new consumer to `leasing`.
    void add_leasing(Consumer& consumer);
    void count_unacked(const Message& message) {
        ++unacked;
        unacked_body_bytes += message.body().size();
    }
    void uncount_unacked(const Message& message) {
        --unacked;
        unacked_body_bytes -= message.body().size();
    }

    QueueEntry& entry;
    // As the entry says, for ever.
    const storage::QueueUid uid;
    const bool persistent;

    QueueRecord record;
    QueueChanges changes;
    QueueOrder order;
    ConsumerRound consumers;
    /// These are the consumers of the SQS endpoint. A cancelled one stays, with its messages.
    boost::intrusive::list<
        Consumer, boost::intrusive::member_hook<Consumer, Consumer::Link, &Consumer::leasing_link>,
        boost::intrusive::constant_time_size<false>>
        leasing;
    /// This counts their messages, which may outlive the queue. It is null before the first of them.
    std::shared_ptr<MessageTally> leased;

    PersistentMessages persistents;
    /// Of a replicated queue: persistent messages below are agreed on. Others are not handed out: the next node to serve the queue would do
    /// so as if for the first time.
    storage::Seq raft_committed_end = 1;
    /// The Ticket with which this node came to serve it.
    std::uint64_t served_since = 0;
    /// This many messages stay in the record until another queue has their copies (RemoteMover).
    std::uint32_t in_transit = 0;
    std::uint64_t in_transit_bytes = 0;
    /// Null: none.
    std::unique_ptr<const DeliveredBefore> delivered_before;
    /// Null: none. They count as unacked.
    std::unique_ptr<ReservedMessages> held;
    /// As these, of consumers that come from another node. Until this time nothing is handed out while some are to be read.
    /// Their reservations end at monotonic times.
    std::unique_ptr<ReservedMessages> claimed;
    Milliseconds claims_until{0};
    /// A commit is to say that messages may be handed out: after a crash they are flagged redelivered.
    bool opening = false;
    /// The commit with this ticket stores an attempt at this ready message (delivery/attempts.h).
    struct {
        storage::Seq seq = 0;
        std::uint64_t ticket = 0;
    } stored_attempt;
    /// At this wall time, the delivery limit has last dropped a message without a dead letter.
    Milliseconds dropped_by_limit_at{0};
    Milliseconds next_drop_warning{0};
    /// Where its messages stand among the entries of the commit that is being built.
    storage::Lsn noted_in;
    std::size_t noted_at = 0;

    /// Of messages that were published before the time to live in the settings held.
    TtlHistory earlier_ttls;
    /// This is the shortest Consumer::own_timeout that a consumer of the queue has had.
    std::optional<Milliseconds> shortest_own_timeout;
    /// It has messages that expire, or a limit: QueueLimits is to look at it.
    bool needs_limit_checks = false;
    /// An alarm has paged out its first message, which cannot expire.
    bool leaves_head_on_disk = false;
    /// Null: there never were any.
    std::unique_ptr<PendingDeadLetters> pending_dead_letters;
    /// Its consumers get nothing until somebody resumes it.
    bool paused = false;
    /// The user who declared it; empty: nobody knows.
    Bytes maker;
    /// Its overflow is one of the reject-publish kinds.
    bool refuses_when_full = false;
    /// Its last consumer has left, and its deletion is repeated until it succeeds.
    bool awaits_auto_delete = false;
    /// This is CoreContext::elapsed() at the last declare, get or consumer.
    Milliseconds last_used{0};
    /// What is armed for it.
    std::optional<Milliseconds> timer_at;

    /// What clients have in hand: messages, and the octets of their bodies.
    PartialCount unacked;
    std::uint64_t unacked_body_bytes = 0;
    QueueStats stats;
    Sampled sampled;
    /// This is SessionState::number of the consumer that has left last, or 0.
    std::uint64_t last_left_by = 0;
    /// Members of a shared subscription have declared the queue on these channels, which they
    /// close once they consume.
    std::vector<ChannelKey> joining;
    bool had_consumer = false;
    bool has_exclusive_consumer = false;
    /// In the list of queues that have something to hand out at the end of the turn.
    bool listed_to_run = false;
    /// It has more to give up than there was room for in its last turn (TurnWork): whoever publishes to it or gets from it waits.
    bool behind = false;
    /// Wall clock: what came since then is handed out first, whatever its time.
    Milliseconds fresh_since{0};
    /// The last read from the store had a body of this size. See ReadGate.
    std::uint64_t largest_read_bytes = 0;
    /// This is the number of that read among those of all queues. See Paging.
    std::uint64_t last_read = 0;
    /// A read of its cold messages is under way.
    bool reading = false;
    /// One of its pages cannot be read.
    bool has_damaged_page = false;
    /// The first stored message that was found to be unreadable, or 0.
    storage::Seq damaged_at = 0;
    /// The page that is on its way back.
    std::optional<storage::PageId> loading;
    /// Channels whose basic.get waits for one of these reads.
    std::vector<ChannelKey> waiting_gets;

    /// Somebody watches what comes in.
    std::unique_ptr<MessageTail> tail;

    /// It is the delay queue of an exchange.
    std::unique_ptr<DelayedMessages> delayed;
    /// It is null unless the queue is a stream.
    std::unique_ptr<StreamLog> stream;
    /// It is null unless the queue deduplicates, or has done so.
    std::unique_ptr<DuplicateFilter> duplicates;
    /// It is null unless the queue is a table (api/tables.h).
    std::unique_ptr<KeyTable> table;
};

/// For listings: an empty queue where its messages are at another node.
const Queue& contents_of(const QueueEntry& entry);
/// Returns the ready messages as listings show them, which for a table are its entries.
std::uint64_t listed_ready(const Queue& queue);

}  // namespace lvt::broker
