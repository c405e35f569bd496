// Waiters: all that waits for commits to be durable, in the order in which it began to wait.
#pragma once

#include "broker/core/commit/waiter.h"
#include "protocol/base/ring.h"

#include <unordered_map>
#include <vector>

namespace lvt::broker {

class WaiterListener {
public:
    /// Its ticket is durable. May add others.
    virtual void on_due(Waiter& waiter) = 0;

protected:
    ~WaiterListener() = default;
};

class Waiters {
public:
    void add(Waiter waiter) { waiters_.push_back(std::move(waiter)); }
    /// Confirms of a channel that follow each other in one commit wait as one.
    void add_confirm(Ticket ticket, const ChannelKey& channel, std::uint64_t seqno) {
        if (!waiters_.empty()) {
            Waiter& last = waiters_.back();
            auto* const run = std::get_if<Waiter::ConfirmRun>(&last.action);
            if (run && last.ticket == ticket && last.channel.incarnation == channel.incarnation &&
                run->last + 1 == seqno) {
                run->last = seqno;
                return;
            }
        }
        add({ticket, channel, Waiter::ConfirmRun{seqno, seqno}});
    }
    /// True where any had what it waited for.
    bool run_due(const CommitBuilder& commits, WaiterListener& listener);
    /// By the incarnations of channels.
    std::unordered_map<std::uint64_t, std::uint64_t> unconfirmed() const;

    /// Refuses the waiters that depend on commits which a shard may never agree on. Returns the
    /// channels that wait for tx.commit-ok. Confirms stay: those of replicated queues wait in
    /// PublishRetries.
    std::vector<ChannelKey> refuse_all();

private:
    Ring<Waiter> waiters_;
};

}  // namespace lvt::broker
