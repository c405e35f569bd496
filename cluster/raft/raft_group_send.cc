// How a leader sends entries and heartbeats, and how the election timeout follows the peers' speed.
#include "cluster/raft/engine.h"
#include "cluster/raft/raft_group.h"
#include "protocol/base/assert.h"

#include <algorithm>

namespace lvt::cluster {
namespace {

/// Heartbeats bypass data for this many election timeouts. After that its connection may be dead,
/// and the leader must notice that it has no majority.
constexpr std::uint64_t kBypassTimeoutsMax = 10;

/// Returns the last entry up to `last` that keeps those after `previous` within `bytes_max`.
LogIndex last_within(const LogStore& log, LogIndex previous, LogIndex last, std::size_t bytes_max) {
    std::size_t bytes = 0;
    for (; previous < last; previous = next(previous)) {
        bytes += log.at(next(previous)).data.size();
        if (bytes > bytes_max) break;
    }
    return previous;
}

}  // namespace

bool bypasses_entries(const storage::Spread& encoded) {
    // The commit index and the count end an AppendEntries without entries.
    constexpr std::size_t kHeartbeatBytes = 71;
    constexpr std::size_t kCommitAndCountBytes = 12;
    const ByteView bytes = encoded.own();
    return encoded.size() == kHeartbeatBytes && bytes.size() == kHeartbeatBytes && bytes[1] == 1 &&
           bytes.find_last_not_of('\0') < kHeartbeatBytes - kCommitAndCountBytes;
}

void RaftGroup::send_entries(Message head, LogIndex previous, LogIndex last, LogIndex commit) {
    append_words_ = head.words;
    LeaderLease::stamp(head.words, now_ms_);
    told_[head.to] = commit;
    FollowerLink& link = links_[head.to];
    const auto is_much = [this](LogIndex after, LogIndex until) {
        return last_within(log_, after, until, options_.repeat_bytes_max) < until;
    };
    if (const LogIndex repeated = std::min(link.sent, last); is_much(previous, repeated))
        previous = repeated;
    if (link.sent <= link.acknowledged) link.waits_since_ms = now_ms_;
    if (previous < last) link.sent = std::max(link.sent, last);
    const bool is_silent = now_ms_ - link.heard_ms > options_.heartbeat_ms;
    const bool may_be_slow =
        now_ms_ - link.waits_since_ms < kBypassTimeoutsMax * options_.election_timeout_ms;
    if (previous == last && is_silent && may_be_slow && link.acknowledged != LogIndex{} &&
        log_.term_of(link.acknowledged) && is_much(link.acknowledged, link.sent))
        hold_entries(head, link.acknowledged, link.acknowledged, LogIndex{});
    // Each message resets the follower's timer, so none may take long to arrive.
    for (bool more = true; more;) {
        const LogIndex fitting = last_within(log_, previous, last, options_.message_bytes_max);
        const LogIndex end = std::min(std::max(fitting, next(previous)), last);
        hold_entries(head, previous, end, commit);
        previous = end;
        more = previous < last;
    }
}

void RaftGroup::hold_entries(Message head, LogIndex previous, LogIndex last, LogIndex commit) {
    const std::optional<Term> term = log_.term_of(previous);
    const std::optional<std::uint32_t> chain = log_.chain_of(previous);
    ASSERT(term && chain);
    head.body = AppendEntries{previous, term.value_or(Term{}), chain.value_or(0), commit, {}};
    std::vector<const Entry*> entries;
    for (LogIndex i = next(previous); i <= last; i = next(i)) entries.push_back(&log_.at(i));
    hold({head.to, encode_message(head, entries)});
}

void RaftGroup::note_reply(const Message& message, const AppendEntriesResult& result) {
    timeout_.on_leader_message(message.term, now_ms_);
    if (message.term != log_.term() || state() != GroupState::leader) return;
    FollowerLink& link = links_[message.from];
    link.heard_ms = now_ms_;
    if (result.rejected != LogIndex{}) {
        link.sent = {};
    } else if (result.last > link.acknowledged && result.last <= log_.last()) {
        link.acknowledged = result.last;
        link.waits_since_ms = now_ms_;
    }
    // The engine sends TimeoutNow only once, and a successor that is still writing ignores it.
    const bool is_complete = result.rejected == LogIndex{} && result.last == log_.last();
    if (!is_complete || lvt_engine_transferee(engine_.get()) != message.from.value()) return;
    const TimeoutNow body{log_.last(), log_.term_of(log_.last()).value_or(Term{})};
    const Message again{options_.group, options_.self, message.from, log_.term(), {}, body};
    hold({message.from, encode_message(again)});
}

void RaftGroup::adjust_timeout() {
    const unsigned timeout_ms = timeout_.value_ms(now_ms_);
    if (timeout_ms != std::exchange(engine_timeout_ms_, timeout_ms))
        lvt_engine_set_election_timeout(engine_.get(), timeout_ms);
}

}  // namespace lvt::cluster
