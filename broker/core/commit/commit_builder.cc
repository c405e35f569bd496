#include "broker/core/commit/commit_builder.h"

#include "broker/core/commit/queue_log.h"
#include "broker/core/message/message_record.h"
#include "storage/store/large_commits.h"

#include <algorithm>

namespace lvt::broker {

using storage::Lsn;
using storage::Seq;
using storage::Target;

namespace {

/// A commit that has this size is made at once, whatever is under way.
constexpr std::uint64_t kCommitBytes = 1024 * 1024;
/// The same where its messages go to shards. None of them can be settled before it is written, so nothing is won by waiting, and links and
/// disks have the next entry while they work on one.
constexpr std::uint64_t kShardCommitBytes = 320 * 1024;
constexpr std::size_t kCommitMessages = 2000;
/// What a message costs in a record beside its octets; an estimate, for flow control only.
constexpr std::uint64_t kEntryOverhead = 64;
/// More are put together elsewhere: worth a way through shared memory.
constexpr std::size_t kMessagesAtOnce = 20'000;
/// Where more wait in a queue, what is written for it will probably be read again.
constexpr std::uint64_t kBacklogMessages = 10'000;
/// Of one large content in one commit.
constexpr std::size_t kPiecesBytes = kCommitBytes / storage::kPieceBytes * storage::kPieceBytes;
/// Of one large content in one entry of a shard's log. A content with no more stands in one entry with its message.
constexpr std::uint32_t kPiecesOfEntry = 3;
/// Usually enough for what such an entry has beside the octets of its pieces.
constexpr std::size_t kEntryHeadsBytes = 1024;

std::uint64_t written_bytes(const Message& message) { return message.charge() + kEntryOverhead; }

std::vector<storage::TargetRun> runs_of(const std::vector<Target>& targets) {
    std::vector<storage::TargetRun> runs;
    runs.reserve(targets.size());
    for (const Target& target : targets) runs.push_back({target.queue, {target.seq, 1}});
    return runs;
}

}  // namespace

/// Most messages that stand together go to the same queue.
class CommitBuilder::Queues {
public:
    explicit Queues(const Topology& topology) : topology_(topology) {}

    Queue* find(storage::QueueUid uid) {
        if (uid != last_uid_) {
            last_ = topology_.find_queue(uid);
            last_uid_ = uid;
        }
        return last_;
    }

private:
    const Topology& topology_;
    storage::QueueUid last_uid_;
    Queue* last_ = nullptr;
};

void CommitBuilder::add_message(
    const MessagePtr& message, const Placement& placement, Milliseconds deadline) {
    Pending& pending = pending_.emplace_back();
    ++messages_added_;
    pending.message = message;
    pending.deadline = deadline;
    pending.published_at_ms = message->published_at_ms();
    pending.first_target = static_cast<std::uint32_t>(placement.first());
    pending.target_count = static_cast<std::uint32_t>(placement.size());
    collected_bytes_ += written_bytes(*message);
}

void CommitBuilder::add_moved(
    const QueuedMessage& entry, storage::QueueUid queue, Milliseconds deadline) {
    Placement placement(*this);
    placement.add({queue, entry.seq});
    add_message(entry.message, placement, deadline);
    pending_.back().delivery_count = entry.delivery_count;
    pending_.back().return_count = entry.stored_returns();
}

void CommitBuilder::add_metadata(const MetadataCommand& command) {
    record_.metadata(++metadata_version_, encode_metadata(command));
}

void CommitBuilder::add_group(cluster::GroupId group, storage::Spread record) {
    if (record.size() < storage::kLentBytesMin) return record_.group(group.value(), record.own());
    if (!lent_) lent_ = std::make_shared<std::deque<storage::Spread>>();
    record_.lend_group(group.value(), lent_->emplace_back(std::move(record)));
}

void CommitBuilder::add_delivering(Queue& queue, Milliseconds deadline) {
    if (queue.entry.replicated) {
        queue.changes.begin_delivering();
        return add_dirty(queue, deadline);
    }
    record_.delivering(queue.uid);
    said_.emplace_back(storage::DeliveringEntry{queue.uid});
}

void CommitBuilder::settle(Queue& queue, Seq seq, const Message& message, Milliseconds deadline) {
    if (queue.duplicates) [[unlikely]]
        release_ids(queue, {seq, 1});
    if (!keeps(queue) || !message.persistent()) return;
    if (queue.record.settled().contains(seq) || !queue.changes.settle(seq)) return;
    queue.persistents.remove(message);
    add_dirty(queue, deadline);
}

void CommitBuilder::settle_lost(Queue& queue, storage::SeqRun run, Milliseconds deadline) {
    if (queue.duplicates) release_ids(queue, run);
    queue.changes.settle_run(run);
    add_dirty(queue, deadline);
}

void CommitBuilder::add_counts(Queue& queue, const QueuedMessage& entry, Milliseconds deadline) {
    queue.changes.note_counts({entry.seq, entry.delivery_count, entry.stored_returns()});
    add_dirty(queue, deadline);
}

void CommitBuilder::add_open_attempt(Queue& queue, const QueuedMessage& entry) {
    queue.changes.note_counts(
        {entry.seq, entry.delivery_count, entry.stored_returns() | QueuedMessage::kOpenAttempt});
    add_dirty(queue, Milliseconds(0));
    request();
}

void CommitBuilder::add_lease(
    Queue& queue, const QueuedMessage& entry, const MessageLease& lease, Milliseconds deadline) {
    add_counts(queue, entry, deadline);
    for (const QueueChanges::Counts& part : LeaseRecord::parts_of(entry.seq, lease))
        queue.changes.note_counts(part);
}

void CommitBuilder::add_dirty(Queue& queue, Milliseconds deadline) {
    if (queue.changes.set_listed(true)) return;
    make_at(deadline);
    dirty_.queues.push_back(&queue);
}

bool CommitBuilder::has_much() const {
    const std::uint64_t much = feeds_shards_ ? kShardCommitBytes : kCommitBytes;
    return collected_bytes_ >= much || pending_.size() >= kCommitMessages;
}

bool CommitBuilder::due(Milliseconds now, const Topology& topology) {
    if (has_much() || hurried_) return true;
    if (!in_flight_.empty()) return false;
    if (requested_ || !record_.empty()) return true;
    if (dirty_.deadline && now >= *dirty_.deadline) return true;
    if (pending_.empty() || now < pending_.front().deadline) return false;
    forget_settled(topology);
    return !pending_.empty() && now >= pending_.front().deadline;
}

std::optional<Milliseconds> CommitBuilder::deadline() const {
    if (!in_flight_.empty()) return std::nullopt;
    if (pending_.empty()) return dirty_.deadline;
    const Milliseconds oldest = pending_.front().deadline;
    return dirty_.deadline ? std::min(*dirty_.deadline, oldest) : oldest;
}

void CommitBuilder::forget_settled(const Topology& topology) {
    Queues queues(topology);
    std::size_t count = 0;
    for (; count < pending_.size(); ++count) {
        if (find_live_targets(pending_[count], queues)) break;
        collected_bytes_ -= written_bytes(*pending_[count].message);
    }
    pending_.erase(pending_.begin(), pending_.begin() + static_cast<std::ptrdiff_t>(count));
    const std::size_t targets = pending_.empty() ? targets_.size() : pending_[0].first_target;
    targets_.erase(targets_.begin(), targets_.begin() + static_cast<std::ptrdiff_t>(targets));
    for (Pending& pending : pending_) pending.first_target -= static_cast<std::uint32_t>(targets);
}

storage::Lsn CommitBuilder::build(std::vector<StoreRequest>& out, const Topology& topology) {
    const std::uint64_t bytes = std::exchange(collected_bytes_, 0);
    const bool has_agreed = std::exchange(agreed_has_messages_, false);
    if (!agreed_.empty()) {
        record_.append(agreed_);
        (void)agreed_.take();
    }
    for (const NoteApplied& mark : marks_) add_metadata(mark);
    Queues queues(topology);
    std::uint64_t record_bytes = bytes;
    for (Pending& pending : pending_) {
        if (!is_in_pieces(*pending.message)) continue;
        record_bytes -= pending.message->charge();
        if (find_live_targets(pending, queues)) write_pieces(pending, out);
    }
    keep_live(queues, Lsn(last_.value() + 1));
    if (pending_.size() > kMessagesAtOnce) {
        emit_elsewhere(record_bytes, out);
    } else {
        // In one piece from the start: a record that grows is copied, with all its bodies. Room that is not used costs nothing.
        if (!pending_.empty()) record_.reserve(record_bytes);
        write_messages(record_, pending_, targets_);
        write_dirty_queues(record_);
        if (!record_.empty()) {
            storage::Draft record(record_.take_spread(std::exchange(lent_, nullptr)));
            if (!has_agreed && storage::LargeCommits::is_worth_noting(record.size(), said_.size()))
                tell_messages(record, queues);
            emit_messages(std::move(record), out);
        }
    }
    pending_.clear();
    targets_.clear();
    requested_ = hurried_ = false;
    dirty_.deadline.reset();
    in_flight_.push_back(
        {ticket_, last_, bytes, std::exchange(said_, {}), std::exchange(marks_, {})});
    in_flight_bytes_ += bytes;
    ticket_ = Ticket(ticket_.value() + 1);
    on_durable(durable_.lsn, topology, out);
    return last_;
}

void CommitBuilder::tell_messages(storage::Draft& record, Queues& queues) const {
    std::vector<storage::TargetRun>& runs = record.only_for.emplace();
    for (const QueueLogEntry& entry : said_) {
        const auto* const messages = std::get_if<MessagesEntry>(&entry);
        if (!messages) continue;
        runs.push_back({messages->queue, messages->run});
        const Queue* const queue = queues.find(messages->queue);
        if (queue && queue->order.ready() > kBacklogMessages) record.is_short_lived = false;
    }
}

bool CommitBuilder::find_live_targets(const Pending& pending, Queues& queues) {
    live_targets_.clear();
    for (std::uint32_t i = 0; i < pending.target_count; ++i) {
        const Target& target = targets_[pending.first_target + i];
        const Queue* const queue = queues.find(target.queue);
        if (queue && !queue->changes.is_settled(target.seq)) live_targets_.push_back(target);
    }
    return !live_targets_.empty();
}

void CommitBuilder::keep_live(Queues& queues, Lsn lsn) {
    std::size_t kept = 0;
    std::uint32_t kept_targets = 0;
    for (Pending& pending : pending_) {
        if (!find_live_targets(pending, queues)) continue;
        // They never outgrow those that were there.
        std::ranges::copy(live_targets_, targets_.begin() + kept_targets);
        pending.first_target = kept_targets;
        pending.target_count = static_cast<std::uint32_t>(live_targets_.size());
        kept_targets += pending.target_count;
        for (const Target& target : live_targets_)
            say(*queues.find(target.queue), target.seq, *pending.message, lsn);
        Pending& place = pending_[kept++];
        if (&place != &pending) place = std::move(pending);
    }
    pending_.resize(kept);
    targets_.resize(kept_targets);
}

void CommitBuilder::say(Queue& queue, storage::Seq seq, const Message& message, Lsn lsn) {
    const std::uint64_t body_bytes = message.body().size();
    if (queue.noted_in == lsn) {
        auto& last = std::get<MessagesEntry>(said_[queue.noted_at]);
        if (last.run.end() == seq) {
            ++last.run.count;
            last.body_bytes += body_bytes;
            last.expires |= message.expires();
            return;
        }
    }
    queue.noted_in = lsn;
    queue.noted_at = said_.size();
    said_.emplace_back(MessagesEntry{queue.uid, {seq, 1}, body_bytes, message.expires()});
}

void CommitBuilder::write_messages(
    storage::RecordWriter& record, const std::vector<Pending>& messages,
    std::span<const Target> targets) {
    for (const Pending& pending : messages)
        write_message(
            record,
            *pending.message,
            targets.subspan(pending.first_target, pending.target_count),
            header_of(pending),
            pending.body_id);
}

storage::MessageHeader CommitBuilder::header_of(const Pending& pending) {
    storage::MessageHeader header;
    header.priority = stored_priority(pending.message->priority());
    header.published_at_ms = pending.published_at_ms;
    header.delivery_count = pending.delivery_count;
    header.return_count = pending.return_count;
    return header;
}

/// A record of very many messages is put together where it is written.
void CommitBuilder::emit_elsewhere(std::size_t size, std::vector<StoreRequest>& out) {
    struct Parts {
        storage::RecordWriter record;
        std::vector<Pending> messages;
        std::vector<Target> targets;
        storage::RecordWriter dirty;
    };
    const auto parts = std::make_shared<Parts>();
    std::swap(parts->record, record_);
    parts->messages = std::move(pending_);
    parts->targets = std::move(targets_);
    write_dirty_queues(parts->dirty);
    emit_messages(
        {size,
         [parts, size, lent = std::exchange(lent_, nullptr)] {
             parts->record.reserve(size);
             write_messages(parts->record, parts->messages, parts->targets);
             parts->record.append(parts->dirty);
             return parts->record.take_spread(lent);
         }},
        out);
}

/// Large contents go ahead in commits of their own, so that no commit is much larger than the others.
void CommitBuilder::write_pieces(Pending& pending, std::vector<StoreRequest>& out) {
    const std::uint64_t body_id = pending.body_id = last_.value() + 1;
    const auto targets = std::make_shared<const std::vector<Target>>(live_targets_);
    const std::size_t size = content_bytes(*pending.message);
    for (std::size_t begin = 0; begin < size; begin += kPiecesBytes) {
        const std::size_t end = std::min(begin + kPiecesBytes, size);
        const auto record = [message = pending.message, targets, body_id, begin, end] {
            return pieces_record(message, *targets, body_id, begin, end);
        };
        storage::Draft draft(end - begin, record);
        draft.only_for = runs_of(*targets);
        emit(std::move(draft), out);
    }
}

void CommitBuilder::write_dirty_queues(storage::RecordWriter& record) {
    for (Queue* const queue : dirty_.queues) write_changes(record, *queue, &said_);
    dirty_.queues.clear();
}

void CommitBuilder::write_changes(
    storage::RecordWriter& record, Queue& queue, std::vector<QueueLogEntry>* said) {
    const auto count = [&](const storage::CountsEntry& entry) {
        record.counts(entry.queue, entry.seq, entry.delivery_count, entry.return_count);
        if (said) said->emplace_back(entry);
    };
    queue.changes.set_listed(false);
    if (std::vector<storage::SeqRun> settled = queue.changes.take_runs(); !settled.empty()) {
        record.settled(queue.uid, settled);
        if (said) said->emplace_back(storage::SettledEntry{queue.uid, std::move(settled)});
        const std::uint64_t left = queue.persistents.body_bytes;
        if (queue.order.counted())
            count(
                {queue.uid,
                 storage::kBodyBytesSeq,
                 static_cast<std::uint32_t>(left >> 32),
                 static_cast<std::uint32_t>(left)});
    }
    const auto all = queue.stream ? queue.stream->take_changes() : queue.changes.take_counts();
    for (const QueueChanges::Counts& counts : all) {
        if (!queue.is_settled(LeaseRecord::message_of(counts.seq)))
            count({queue.uid, counts.seq, counts.delivery_count, counts.return_count});
    }
}

std::uint64_t CommitBuilder::take_replicated(const Topology& topology, ShardLog& log) {
    Queues queues(topology);
    const auto shard_of = [&](const Target& target) {
        const QueueEntry& entry = queues.find(target.queue)->entry;
        return entry.replicated ? entry.home : cluster::NodeId{};
    };
    std::uint64_t next = messages_added_ - pending_.size();
    std::size_t replicated = 0;
    std::uint64_t bytes = 0;
    for (Pending& pending : pending_) {
        const std::uint64_t written = next++;
        if (!find_live_targets(pending, queues)) continue;
        if (!attached_ids_.empty()) write_earlier_ids(log, written);
        for (;;) {
            const auto first = std::ranges::find_if(live_targets_, [&](const Target& target) {
                return shard_of(target) != cluster::NodeId{};
            });
            if (first == live_targets_.end()) break;
            const cluster::NodeId shard = shard_of(*first);
            const auto of_shard = std::stable_partition(
                live_targets_.begin(), live_targets_.end(), [&](const Target& target) {
                    return shard_of(target) != shard;
                });
            storage::RecordWriter& record =
                write_to_shard(log, shard, pending, {of_shard, live_targets_.end()});
            if (!attached_ids_.empty()) write_attached_ids(record, shard, written);
            ++replicated;
            bytes += written_bytes(*pending.message);
            live_targets_.erase(of_shard, live_targets_.end());
        }
        std::ranges::copy(live_targets_, targets_.begin() + pending.first_target);
        pending.target_count = static_cast<std::uint32_t>(live_targets_.size());
    }
    write_earlier_ids(log, messages_added_);
    if (!pending_.empty()) feeds_shards_ = 2 * replicated > pending_.size();
    std::erase_if(dirty_.queues, [&](Queue* queue) {
        if (!queue->entry.replicated) return false;
        storage::RecordWriter& record = log.writer(queue->entry.home);
        if (queue->changes.take_delivering()) record.delivering(queue->uid);
        write_changes(record, *queue, nullptr);
        return true;
    });
    return bytes;
}

storage::RecordWriter& CommitBuilder::write_to_shard(
    ShardLog& log, cluster::NodeId shard, const Pending& pending, std::span<const Target> targets) {
    const Message& message = *pending.message;
    const std::uint64_t body_id = is_in_pieces(message) ? log.new_body_id() : 0;
    const std::uint32_t parts = body_id ? storage::pieces_of(content_bytes(message)) : 0;
    if (parts <= kPiecesOfEntry) {
        storage::RecordWriter& record = log.writer(shard);
        write_whole(record, message, targets, header_of(pending), body_id);
        return record;
    }
    const auto kept = std::make_shared<const std::vector<Target>>(targets.begin(), targets.end());
    for (std::uint32_t first = 0; first < parts; first += kPiecesOfEntry) {
        const std::uint32_t end = std::min(first + kPiecesOfEntry, parts);
        log.add_pieces(shard, [held = pending.message, kept, body_id, first, end](auto& record) {
            record.reserve(kPiecesOfEntry * storage::kPieceBytes + kEntryHeadsBytes);
            for (std::uint32_t part = first; part < end; ++part)
                write_piece(record, *held, *kept, body_id, part);
        });
    }
    storage::RecordWriter& record = log.writer(shard);
    write_message(record, message, targets, header_of(pending), body_id);
    return record;
}

void CommitBuilder::add_agreed(ByteView payload, std::vector<QueueLogEntry> said) {
    agreed_.append(payload);
    agreed_has_messages_ = true;
    collected_bytes_ += payload.size();
    std::ranges::move(said, std::back_inserter(said_));
}

void CommitBuilder::add_agreed(std::vector<QueueLogEntry> said) {
    for (const QueueLogEntry& entry : said) write(agreed_, entry);
    std::ranges::move(said, std::back_inserter(said_));
}

void CommitBuilder::make_at(Milliseconds deadline) {
    if (!dirty_.deadline || deadline < *dirty_.deadline) dirty_.deadline = deadline;
}

void CommitBuilder::mark_agreed(cluster::NodeId shard, std::uint64_t index) {
    std::erase_if(marks_, [&](const NoteApplied& old) { return old.origin == shard; });
    marks_.push_back(NoteApplied{0, shard, 0, index, {}});
}

void CommitBuilder::emit_messages(storage::Draft record, std::vector<StoreRequest>& out) {
    for (const QueueLogEntry& entry : said_)
        if (const auto* const messages = std::get_if<MessagesEntry>(&entry))
            record.places += messages->run.count;
    emit(std::move(record), out);
}

void CommitBuilder::emit(storage::Draft record, std::vector<StoreRequest>& out) {
    built_disk_bytes_ += record.disk_bytes();
    last_ = Lsn(last_.value() + 1);
    out.push_back(AppendRequest{last_, std::move(record)});
}

void CommitBuilder::on_durable(Lsn lsn, const Topology& topology, std::vector<StoreRequest>& out) {
    durable_.lsn = std::max(durable_.lsn, lsn);
    Queues queues(topology);
    while (!in_flight_.empty() && in_flight_.front().last <= durable_.lsn) {
        const InFlight& commit = in_flight_.front();
        for (const QueueLogEntry& entry : commit.said) {
            const storage::QueueUid uid = queue_of(entry);
            Queue* const queue = queues.find(uid);
            if (queue)
                queue->apply(commit.last, entry);
            else if (QueueRecord* const replica = topology.find_record(uid))
                replica->apply(commit.last, entry);
            QueueEntry* const known = queue ? &queue->entry : topology.find_entry(uid);
            if (!known) continue;
            known->count_ids();
            if (const auto floor = known->take_reclaimable())
                out.emplace_back(ReclaimRequest{uid, *floor});
        }
        for (const NoteApplied& mark : commit.marks) recorded_[mark.origin] = mark.number;
        durable_.ticket = commit.ticket;
        in_flight_bytes_ -= commit.bytes;
        in_flight_.pop_front();
    }
}

}  // namespace lvt::broker
