// CommitBuilder: collects what has to become durable and makes commits of it.
//
// While one commit is being synced the next one grows here, so whatever arrives during a sync shares the next one. A message that is settled
// before its commit is made is not written at all.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "broker/core/api/turn.h"
#include "broker/core/commit/shard_log.h"
#include "broker/core/queue/queue.h"
#include "broker/core/topology/topology.h"
#include "protocol/base/clock.h"
#include "storage/record.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

namespace lvt::broker {

/// What is collected until the next build() shares one ticket; it is durable when the ticket is.
using Ticket = StrongId<struct TicketTag, std::uint64_t>;

class Placement;

class CommitBuilder {
public:
    /// `enabled` false: in memory only; every ticket is durable at once and nothing is ever built.
    explicit CommitBuilder(bool enabled) : enabled_(enabled) {}

    bool enabled() const { return enabled_; }
    /// After recovery: the last commit there is.
    void set_last(storage::Lsn last) { last_ = durable_.lsn = last; }

    /// The ticket of what is added now.
    Ticket ticket() const { return ticket_; }
    bool durable(Ticket ticket) const { return !enabled_ || ticket <= durable_.ticket; }
    storage::Lsn durable_lsn() const { return durable_.lsn; }

    /// A new message, and where it stands. Where nobody waits for it, it is written at `deadline`: by then it may be settled, which
    /// saves the disk the work. Deadlines only grow.
    void add_message(const MessagePtr& message, const Placement& placement, Milliseconds deadline);
    /// A message that gets another place in its queue; its counts go along.
    void add_moved(const QueuedMessage& entry, storage::QueueUid queue, Milliseconds deadline);
    void add_metadata(const MetadataCommand& command);
    void add_group(cluster::GroupId group, storage::Spread record);
    /// From here on its messages may be handed out.
    void add_delivering(Queue& queue, Milliseconds deadline);
    void add_delivered_at_stop(storage::QueueUid queue, const std::vector<storage::SeqRun>& runs) {
        record_.delivered_at_stop(queue, runs);
        said_.emplace_back(storage::DeliveredAtStopEntry{queue, runs});
    }
    /// What becomes of the queue's messages is to be durable.
    bool keeps(const Queue& queue) const { return enabled_ && queue.persistent; }
    // It goes with the next commit, or at `deadline`.
    /// The message is done with: acked, discarded, moved.
    void settle(Queue& queue, storage::Seq seq, const Message& message, Milliseconds deadline);
    void settle_page(
        Queue& queue, const QueuePage& page, const std::vector<storage::SeqRun>& stored,
        Milliseconds deadline);
    /// All that is in the store only.
    void settle_cold(Queue& queue, Milliseconds deadline);
    /// Settles messages without reading them, because they are lost or a stream has dropped them.
    void settle_lost(Queue& queue, storage::SeqRun run, Milliseconds deadline);
    /// How often it was handed out, and came back.
    void add_counts(Queue& queue, const QueuedMessage& entry, Milliseconds deadline);
    /// Commits at once the counts of a message that a client is about to begin.
    void add_open_attempt(Queue& queue, const QueuedMessage& entry);
    /// A client holds it until a time; with its counts.
    void add_lease(
        Queue& queue, const QueuedMessage& entry, const MessageLease& lease, Milliseconds deadline);
    /// `message` is messages_added() from before the ID's message was added. The ID follows
    /// that message in a shard's log, because all IDs of a commit may not fit into one entry.
    void add_deduplication_id(
        Queue& queue, const DeduplicationId& id, std::optional<std::uint64_t> message,
        Milliseconds deadline);
    /// Requires that the ID's message was added last. They share an entry of a shard's log.
    void add_filter_id(Queue& queue, const FilterId& id, Milliseconds deadline);
    /// Makes the queue's filter forget the IDs that end with these messages.
    static void release_ids(Queue& queue, storage::SeqRun run);
    /// Forgets the IDs up to this sequence number.
    void forget_deduplication_ids(Queue& queue, std::uint64_t through, Milliseconds deadline);
    /// Has the next commit take the queue's changes.
    void add_dirty(Queue& queue, Milliseconds deadline);
    /// It is about to be destroyed.
    void forget(const Queue& queue) {
        std::erase(dirty_.queues, &queue);
        std::erase_if(attached_ids_, [&](const AttachedId& one) { return one.queue == &queue; });
    }

    // Replicated queues: what becomes of them is agreed on first, and stands in a commit then.

    /// Since the start.
    std::uint64_t messages_added() const { return messages_added_; }
    /// Takes out what the next commit would say of them. Returns the size of the logged messages.
    std::uint64_t take_replicated(const Topology& topology, ShardLog& log);
    /// A shard's nodes have agreed on this payload, which says `said`. It goes with the next commit, whatever that is made for.
    void add_agreed(ByteView payload, std::vector<QueueLogEntry> said);
    /// The same without messages.
    void add_agreed(std::vector<QueueLogEntry> said);
    /// The next commit is to be made then at the latest.
    void make_at(Milliseconds deadline);
    /// With all that was added, this node has what the shard's log says up to `index`.
    void mark_agreed(cluster::NodeId shard, std::uint64_t index);
    /// A shard is served by another node: what was collected up to now and is not durable may never be agreed on.
    void give_up() { given_up_.emplace_back(durable_.ticket, ticket_); }
    bool is_given_up(Ticket ticket) const {
        return std::ranges::any_of(given_up_, [&](const auto& range) {
            return ticket > range.first && ticket <= range.second;
        });
    }
    /// Up to where the log stands in the records of the shard's queues.
    std::uint64_t recorded(cluster::NodeId shard) const {
        const auto found = recorded_.find(shard);
        return found == recorded_.end() ? 0 : found->second;
    }
    void set_recorded(cluster::NodeId shard, std::uint64_t index) { recorded_[shard] = index; }

    /// Something waits for the next commit: settled runs alone are worth it too.
    void request() { requested_ = true; }
    /// The next commit is to be made at once, whatever is under way: another node may wait for it, and the commit under way for that one.
    void hurry() { hurried_ = true; }
    /// A commit should be made now: there is something, and no commit is under way or a lot has come together. Where only the age of
    /// the oldest messages speaks for it, those that are settled are forgotten first: then it may be nothing yet.
    bool due(Milliseconds now, const Topology& topology);
    /// When due() is to be asked again at the latest. Nothing while a commit is under way: it follows it.
    std::optional<Milliseconds> deadline() const;
    /// Makes commits of all there is and begins a new ticket. Answers the last commit of the old one.
    storage::Lsn build(std::vector<StoreRequest>& out, const Topology& topology);

    /// What these commits say of queues goes into their records. `out`: space that the store may have back.
    void on_durable(storage::Lsn lsn, const Topology& topology, std::vector<StoreRequest>& out);
    /// Collected or handed over, and not durable.
    std::uint64_t unsynced_bytes() const { return collected_bytes_ + in_flight_bytes_; }
    /// Returns about how much disk space all commits since the start have needed, with the next one.
    std::uint64_t disk_bytes() const { return built_disk_bytes_ + collected_bytes_; }
    std::uint64_t built_disk_bytes() const { return built_disk_bytes_; }

    std::uint64_t metadata_version() const { return metadata_version_; }
    void set_metadata_version(std::uint64_t version) { metadata_version_ = version; }

private:
    friend class Placement;
    class Queues;
    struct Pending {
        MessagePtr message;
        Milliseconds deadline{0};
        /// The core alone may read it from the message.
        std::uint64_t published_at_ms = 0;
        std::uint32_t first_target = 0;
        std::uint32_t target_count = 0;
        std::uint32_t delivery_count = 0;
        std::uint32_t return_count = 0;
        std::uint64_t body_id = 0;
    };
    struct AttachedId {
        void write_to(storage::RecordWriter& record) const;

        std::uint64_t message = 0;
        const Queue* queue = nullptr;
        std::array<QueueChanges::Counts, 2> parts;
    };
    struct InFlight {
        Ticket ticket;
        storage::Lsn last;
        std::uint64_t bytes = 0;
        std::vector<QueueLogEntry> said;
        std::vector<NoteApplied> marks;
    };

    bool has_much() const;
    /// Drops the oldest messages, up to the first one that must be written.
    void forget_settled(const Topology& topology);
    void emit_elsewhere(std::size_t size, std::vector<StoreRequest>& out);
    /// Whose messages the commit holds.
    void tell_messages(storage::Draft& record, Queues& queues) const;
    void write_dirty_queues(storage::RecordWriter& record);
    /// `said` hears what is written, where it is not null.
    static void write_changes(
        storage::RecordWriter& record, Queue& queue, std::vector<QueueLogEntry>* said);
    static storage::MessageHeader header_of(const Pending& pending);
    /// Returns the writer of the log entry that has the message.
    static storage::RecordWriter& write_to_shard(
        ShardLog& log, cluster::NodeId shard, const Pending& pending,
        std::span<const storage::Target> targets);
    /// Writes the message's IDs for the queues of `shard` to `record`, which is an entry of that
    /// shard. Requires that the IDs of earlier messages are written.
    void write_attached_ids(
        storage::RecordWriter& record, cluster::NodeId shard, std::uint64_t message);
    /// Writes the remaining IDs of the messages before `end` to the logs of their queues' shards.
    void write_earlier_ids(ShardLog& log, std::uint64_t end);
    /// Those of its targets that are not settled, in live_targets_.
    bool find_live_targets(const Pending& pending, Queues& queues);
    /// Leaves those of pending_ and targets_ that the commit `lsn` is to have.
    void keep_live(Queues& queues, storage::Lsn lsn);
    void say(Queue& queue, storage::Seq seq, const Message& message, storage::Lsn lsn);
    static void write_messages(
        storage::RecordWriter& record, const std::vector<Pending>& messages,
        std::span<const storage::Target> targets);
    void write_pieces(Pending& pending, std::vector<StoreRequest>& out);
    /// Emits the commit that has the messages of said_.
    void emit_messages(storage::Draft record, std::vector<StoreRequest>& out);
    void emit(storage::Draft record, std::vector<StoreRequest>& out);

    bool enabled_;
    Ticket ticket_{1};
    storage::Lsn last_{0};
    struct Durable {
        Ticket ticket{0};
        storage::Lsn lsn{0};
    } durable_;

    storage::RecordWriter record_;
    /// Large records of groups, which it has borrowed. Null: none.
    std::shared_ptr<std::deque<storage::Spread>> lent_;
    /// Of shards, and up to where that is their logs.
    storage::RecordWriter agreed_;
    std::vector<NoteApplied> marks_;
    bool agreed_has_messages_ = false;
    std::map<cluster::NodeId, std::uint64_t> recorded_;
    std::vector<std::pair<Ticket, Ticket>> given_up_;
    std::vector<Pending> pending_;
    std::uint64_t messages_added_ = 0;
    std::deque<AttachedId> attached_ids_;
    std::vector<storage::Target> targets_;
    std::vector<storage::Target> live_targets_;  // reused
    /// What the commit that grows says of queues.
    std::vector<QueueLogEntry> said_;
    /// Queues with changes that are not written.
    struct Dirty {
        std::vector<Queue*> queues;
        std::optional<Milliseconds> deadline;
    } dirty_;
    bool requested_ = false;
    bool hurried_ = false;
    /// Most of the last messages went to shards.
    bool feeds_shards_ = false;
    std::uint64_t metadata_version_ = 0;
    std::uint64_t collected_bytes_ = 0;
    std::uint64_t built_disk_bytes_ = 0;

    std::deque<InFlight> in_flight_;
    std::uint64_t in_flight_bytes_ = 0;
};

/// Where one message stands in queues that are kept on disk, collected while it goes into them. One at a time.
class Placement {
public:
    explicit Placement(CommitBuilder& commits)
        : targets_(commits.targets_), first_(commits.targets_.size()) {}

    void add(storage::Target target) { targets_.push_back(target); }
    bool empty() const { return targets_.size() == first_; }
    std::size_t first() const { return first_; }
    std::size_t size() const { return targets_.size() - first_; }

private:
    std::vector<storage::Target>& targets_;
    std::size_t first_;
};

}  // namespace lvt::broker
