// RaftGroup: one node's part of one replicated log. Events and the time go in, what is to be done comes out; no I/O, no threads, no
// clock. The engine is libraft (engine.h); what it does not guard against is guarded here (docs/internals/replication.md lists it).
#pragma once

#include "cluster/raft/election_timeout.h"
#include "cluster/raft/follower_link.h"
#include "cluster/raft/group_state.h"
#include "cluster/raft/history.h"
#include "cluster/raft/leader_lease.h"
#include "cluster/raft/log_store.h"
#include "cluster/raft/message.h"

#include <algorithm>
#include <functional>
#include <map>

struct lvt_engine;
struct lvt_update;

namespace lvt::cluster {

enum class CatchUp { none, running, aborted, finished };

/// An entry that every node of the group will apply at the same place.
struct Committed {
    LogIndex index;
    Term term;
    EntryType type = EntryType::command;
    /// Valid until the next call to the group.
    ByteView data;
};

/// An encoded message (message.h). It may get lost, doubled or late.
struct Outgoing {
    NodeId to;
    storage::Spread bytes;
};

/// What a node has to do after its inputs, in this order.
struct GroupOutput {
    /// Not empty: goes into the journal, behind all earlier ones; persisted(ticket) once it is durable.
    storage::Spread record;
    std::uint64_t ticket = 0;
    /// To be sent now.
    std::vector<Outgoing> messages;
    /// Not null: it replaces the state machine; `committed` follows it.
    std::shared_ptr<const Snapshot> installed;
    /// To be applied, in order. These are durable here and agreed upon.
    std::vector<Committed> committed;
    /// State, leader or term are not what they were.
    bool state_changed = false;
    /// These followers have lost entries that they had acknowledged. The leader sends them again.
    std::vector<NodeId> rolled_back;
    /// The leader's log contradicts this node's history at this index. It is reported once.
    std::optional<LogIndex> diverged_at;
};

/// All calls on one thread. Times are monotonic milliseconds. A broken invariant, here or in what a peer sends, is an ASSERT.
class RaftGroup {
public:
    struct Options {
        GroupId group;
        NodeId self;
        /// Of the election timer; different on each node.
        std::uint32_t seed = 1;
        unsigned election_timeout_ms = 500;
        unsigned heartbeat_ms = 50;
        /// A snapshot that was sent and not answered is sent again. The engine is not told of a lost one.
        unsigned install_snapshot_timeout_ms = 1000;
        /// On the way to one follower, about.
        std::size_t inflight_bytes_max = 16u << 20;
        /// A message has at most this many bytes of entries, unless it has only one.
        std::size_t message_bytes_max = 1u << 20;
        /// More than this is sent to a follower again only after a rejection (FollowerLink).
        std::size_t repeat_bytes_max = 64u << 10;
        /// Entries that a snapshot leaves for followers that are behind.
        std::size_t trailing_bytes = 4u << 20;
        /// Of the log; above it wants_snapshot().
        std::size_t log_bytes_max = 16u << 20;
        /// leads_surely_until_ms() is to be relied on: a node that has just started, and knows no leader, lets others wait for its vote.
        bool lease = false;
        /// Followers hear at once what is committed. Otherwise they do with the next entry or heartbeat, which halves the messages of a lonely entry.
        bool tells_commit = true;
        /// The lowest term in which the node stands for election until it has known a leader. If
        /// that is the time of its start, a group that is restored from snapshots continues in
        /// terms above all that it has forgotten, so no forgotten entry can replace a new one.
        Term first_term;
        /// Reads the term_bounds() that the state machine has put into a snapshot. It may be empty.
        std::function<TermBounds(ByteView state)> read_term_bounds;
    };

    /// How often what the engine does not guard against was met.
    struct Guarded {
        std::uint64_t splits = 0;              // a change amid a batch
        std::uint64_t trims = 0;               // entries from before our log
        std::uint64_t early_commits = 0;       // a change that another one proves committed
        std::uint64_t commit_regressions = 0;  // a message that ends before what is committed
        std::uint64_t stale_rejections = 0;    // of what had been accepted later
        std::uint64_t barriers = 0;            // a leader without a word of its own
        std::uint64_t stale_leaders = 0;       // an answer to a leader of an earlier term
        std::uint64_t terms_told = 0;          // a pre-vote from an earlier term
    };

    RaftGroup(Options options, LogStore log);
    ~RaftGroup();
    RaftGroup(const RaftGroup&) = delete;
    RaftGroup& operator=(const RaftGroup&) = delete;

    // Inputs. take() after each, or after several.

    /// First. `applied`: what the state machine holds already; at least the snapshot's index where there is one.
    void start(std::uint64_t now_ms, LogIndex applied);
    /// Declares that the state machine durably holds the log up to `index`, from before the start.
    /// The engine does not remember what was committed, and would let a leader replace it.
    void settle(LogIndex index);
    void receive(std::uint64_t now_ms, Message message);
    /// All records up to this ticket are durable.
    void persisted(std::uint64_t now_ms, std::uint64_t ticket);
    /// At deadline_ms() or later; harmless before.
    void tick(std::uint64_t now_ms);
    /// Of a node that must not lead, and so is not told the time: it gives others its vote all the same.
    void forget_silent_leader(std::uint64_t now_ms);
    /// Each at most kEntryBytesMax octets; pack much into one. Answers the index of the first. Committed where it comes back with
    /// the same index and term, gone where another one has that index. An error where this node does not lead.
    Result<LogIndex> submit(std::uint64_t now_ms, std::vector<Bytes> commands);
    /// An error where it would answer one: this node does not lead, or is handing over.
    Result<void> can_submit() const;
    /// An entry without a command: once it comes back, what was read here since was not stale.
    Result<LogIndex> submit_barrier(std::uint64_t now_ms);
    /// `state` holds everything up to `index`, which was in a GroupOutput; later than the last snapshot's. About `trailing_bytes` of the
    /// entries before it are kept for those who are a little behind.
    void take_snapshot(
        std::uint64_t now_ms, LogIndex index, Bytes state, std::size_t trailing_bytes);
    void take_snapshot(std::uint64_t now_ms, LogIndex index, Bytes state) {
        take_snapshot(now_ms, index, std::move(state), options_.trailing_bytes);
    }
    /// Writes the group anew: once that is durable, the journal needs no earlier record of it.
    void checkpoint() { log_.checkpoint(); }

    // Membership, on the leader, one change at a time: each answers an error while another is not committed. Done when the
    // change's entry comes back.

    /// As standby. The id must never have been a member before.
    Result<LogIndex> add(std::uint64_t now_ms, NodeId id);
    /// Has the standby brought up to date; catch_up_of() tells.
    Result<void> catch_up(std::uint64_t now_ms, NodeId id);
    /// A standby that has caught up becomes a voter.
    Result<LogIndex> promote(std::uint64_t now_ms, NodeId id);
    /// Not the leader itself: it hands over first.
    Result<LogIndex> remove(std::uint64_t now_ms, NodeId id);
    /// To a voter. Nothing can be submitted until it is over; given up after an election timeout.
    Result<void> transfer(std::uint64_t now_ms, NodeId to);
    CatchUp catch_up_of(NodeId id) const;

    // Output.

    GroupOutput take();
    /// When to call tick(); the maximum where there is nothing to wait for.
    std::uint64_t deadline_ms() const;

    GroupState state() const;
    Term term() const { return log_.term(); }
    /// 0: unknown.
    NodeId leader() const;
    /// Where this node leads: no other one does so before that. 0: it may already.
    std::uint64_t leads_surely_until_ms() const;
    /// Returns the send time of this leader's latest message that a majority has answered, or 0.
    /// Any later leader is elected after that time.
    std::uint64_t confirmed_ms() const;
    /// Where this node leads: no other one is sure of that from then on, however it was elected.
    std::uint64_t leads_alone_from_ms() const { return lease_.earlier_leases_end_ms(); }
    /// It gave up a handover, and is sure again only behind a word of its own: submit_barrier().
    bool wants_barrier() const { return log_.last() < surely_from_; }
    LogIndex commit_index() const;
    /// Up to here the log is on this node's disk.
    LogIndex stored() const;
    LogIndex applied() const { return applied_; }
    bool wants_snapshot() const;
    /// Returns what the state of a snapshot at `index` should carry for Options::read_term_bounds.
    TermBounds term_bounds(LogIndex index) const;
    /// A node that has diverged is a follower without a leader for good. It ignores all messages,
    /// and leaves its log as it is.
    bool has_diverged() const { return has_diverged_; }
    /// Returns the last entry that is known to be committed, now or before the start.
    LogIndex settled() const { return std::max({settled_, commit_, log_.snapshot_index()}); }
    /// The newest, committed or not.
    const Configuration& configuration() const { return configuration_; }
    const LogStore& log() const { return log_; }
    const Guarded& guarded() const { return guarded_; }

private:
    struct Write {
        std::uint64_t ticket = 0;
        LogIndex first;
        LogIndex last;
    };
    struct Held {
        std::uint64_t after = 0;
        Outgoing message;
    };

    void at(std::uint64_t now_ms);
    /// Takes an update in. `given` is what the step was given, `snapshot` the received one.
    void absorb(const lvt_update& update, std::vector<Entry> given, const Snapshot* snapshot);
    void absorb_entries(const lvt_update& update, std::vector<Entry> given);
    void absorb_messages(const lvt_update& update);
    /// Queues a message until the last vote is durable.
    void hold(Outgoing message);
    /// Sends the entries in (previous, last] that the engine wants sent, with the fields of `head`.
    void send_entries(Message head, LogIndex previous, LogIndex last, LogIndex commit);
    void hold_entries(Message head, LogIndex previous, LogIndex last, LogIndex commit);
    void note_reply(const Message& message, const AppendEntriesResult& result);
    /// Gives the engine the current election timeout.
    void adjust_timeout();
    void note_leader(Term term, NodeId leader);
    void check() const;
    /// Hands out what is committed and stored, and what follows from it.
    void advance();
    /// The engine tells followers of a commit with the next entries or the next heartbeat. Where there is nothing more to send they
    /// learn it at once: clients of theirs wait for it.
    void tell_commit();
    void commit_change(LogIndex index, const Configuration& configuration);
    void finish_install();

    /// Returns true, and halts the node, if a leader's message contradicts the settled history.
    bool diverges(const Message& message);
    void receive_entries(Message message, AppendEntries body);
    void trim(AppendEntries& body);
    void feed_entries(const Message& message, AppendEntries piece);
    void feed(const Message& message, const Snapshot* snapshot);
    /// This node may have heard a leader just before it started.
    bool must_wait(const Message& message) const;
    bool is_late(const Message& message) const;
    /// Whether the message would help to elect a node whose log ends before a committed entry.
    bool favours_short_log(const Message& message) const;
    /// Returns false if the result is stale and must not reach the engine.
    bool check_result(NodeId from, const AppendEntriesResult& result);

    Result<void> can_change() const;
    Result<LogIndex> append(EntryType type, std::vector<Bytes> data);
    Result<LogIndex> change(const Configuration& configuration);

    Options options_;
    LogStore log_;
    std::unique_ptr<lvt_engine, void (*)(lvt_engine*)> engine_;
    Configuration configuration_;
    std::uint64_t now_ms_ = 0;
    bool started_ = false;
    LeaderLease lease_;
    ElectionTimeout timeout_{options_.election_timeout_ms};
    unsigned engine_timeout_ms_ = options_.election_timeout_ms;
    /// These describe the followers of this node's current leadership.
    std::map<NodeId, FollowerLink> links_;
    /// Whom it was handing over to may still stand for election, but misses this entry.
    LogIndex surely_from_;
    /// Votes that are asked of it earlier have to wait.
    std::uint64_t votes_from_ms_ = 0;
    std::map<NodeId, Message> early_votes_;

    LogIndex applied_;
    /// Up to here nothing is handed out: the state machine has it.
    LogIndex known_;
    LogIndex commit_;
    LogIndex settled_;
    bool has_diverged_ = false;
    std::optional<LogIndex> diverged_at_;
    /// The highest commit index that a leader has announced. It may lie beyond this node's log.
    LogIndex announced_commit_;
    /// Since when each follower has rejected entries that it had acknowledged, and accepted none.
    std::map<NodeId, std::uint64_t> rejects_since_ms_;
    std::vector<NodeId> rolled_back_;
    /// Of this leader's followers: the commit that they were told last.
    std::map<NodeId, LogIndex> told_;
    Term told_term_;
    /// As the engine wrote them into its last entries.
    EngineWords append_words_;
    /// While what a leader of an earlier term sent is taken in: the engine's answer has a term and nothing else.
    bool leader_is_stale_ = false;
    Term leader_term_;
    NodeId leader_;

    std::uint64_t next_ticket_ = 1;
    std::uint64_t persisted_ticket_ = 0;
    /// Of the last vote or term written: what tells of it waits for it.
    std::uint64_t vote_ticket_ = 0;
    /// 0: no snapshot is being installed.
    std::uint64_t install_ticket_ = 0;
    std::deque<Write> writes_;
    std::deque<Held> held_;

    std::shared_ptr<const Snapshot> installed_;
    std::vector<Committed> committed_;
    bool state_changed_ = false;
    Guarded guarded_;
};

}  // namespace lvt::cluster
