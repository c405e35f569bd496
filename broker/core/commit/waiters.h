// Waiters: the actions that wait for a commit to become durable, in the order of their arrival.
#pragma once

#include "broker/core/commit/waiter.h"
#include "protocol/base/ring.h"

#include <unordered_map>
#include <vector>

namespace lvt::broker {

class WaiterListener {
public:
    /// Is called when the waiter's ticket is durable. It may add further waiters.
    virtual void on_due(Waiter& waiter) = 0;

protected:
    ~WaiterListener() = default;
};

class Waiters {
public:
    void add(Waiter waiter) { waiters_.push_back(std::move(waiter)); }
    /// Adds a confirm. Consecutive confirms of a channel in one commit share one waiter.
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
    /// Runs the waiters whose commits are durable, and returns true if there were any.
    bool run_due(const CommitBuilder& commits, WaiterListener& listener);
    /// Returns the number of pending confirms for each channel incarnation.
    std::unordered_map<std::uint64_t, std::uint64_t> unconfirmed() const;

    /// Fails the waiters that depend on entries which a shard may never commit. Returns the
    /// channels that wait for tx.commit-ok. Confirms stay: those of replicated queues wait in
    /// PublishRetries. ForwardedPublishes rejects the publishes of other nodes.
    std::vector<ChannelKey> refuse_all();

private:
    Ring<Waiter> waiters_;
};

}  // namespace lvt::broker
