// ShardCommits relates this node's commits to the logs of its shards. A group must learn when its
// record is on disk, and a commit counts as durable only when Raft has committed its entries.
#pragma once

#include "cluster/raft/raft_group.h"
#include "protocol/base/assert.h"
#include "storage/types.h"

#include <deque>
#include <optional>
#include <span>

namespace lvt::broker {

class ShardCommits {
public:
    /// In both, `lsn` is 0 until the commit is built.
    struct Record {
        storage::Lsn lsn;
        cluster::NodeId shard;
        std::uint64_t ticket = 0;
    };
    struct Awaited {
        storage::Lsn lsn;
        cluster::NodeId shard;
        /// This is the commit's last entry. It is empty until that is submitted.
        std::optional<cluster::LogIndex> index;
    };

    /// The next commit has a record of the shard's group.
    void add_record(cluster::NodeId shard, std::uint64_t ticket) {
        records_.push_back({{}, shard, ticket});
    }
    /// The next commit has changes that go into the shard's log.
    void await(cluster::NodeId shard) { awaited_.push_back({{}, shard, std::nullopt}); }
    /// The shard's oldest commit that was not submitted ends with this entry.
    void note_submitted(cluster::NodeId shard, cluster::LogIndex index) {
        auto one = awaited_.begin();
        while (one->shard != shard || one->index) ++one;
        one->index = index;
    }
    /// This node has lost the leadership, so no commit waits for the shard.
    void forget(cluster::NodeId shard) {
        std::erase_if(awaited_, [&](const Awaited& one) { return one.shard == shard; });
    }

    void on_built(storage::Lsn last) {
        const auto note = [last](auto& list) {
            for (auto one = list.rbegin(); one != list.rend() && one->lsn == storage::Lsn{}; ++one)
                one->lsn = last;
        };
        note(records_);
        note(awaited_);
    }
    void on_durable(storage::Lsn lsn) { durable_ = lsn; }
    /// Returns the next record that is on disk.
    std::optional<Record> take_stored() {
        if (records_.empty()) return std::nullopt;
        const Record first = records_.front();
        if (first.lsn == storage::Lsn{} || first.lsn > durable_) return std::nullopt;
        records_.pop_front();
        return first;
    }
    /// Implements Shards::agreed(). `committed(shard)` returns the shard's last committed entry.
    template <class Committed>
    storage::Lsn agreed(Committed committed) {
        while (!awaited_.empty() && awaited_.front().lsn != storage::Lsn{}) {
            const Awaited& next = awaited_.front();
            if (!next.index || committed(next.shard) < *next.index)
                return std::min(durable_, storage::Lsn{next.lsn.value() - 1});
            awaited_.pop_front();
        }
        return durable_;
    }

    /// `leads(shard)` returns whether this node runs the shard's queues.
    template <class Leads>
    void check_invariants(Leads leads) const {
        for (const Awaited& one : awaited_) ASSERT(leads(one.shard));
        const auto check_order = [](const auto& list, storage::Lsn previous) {
            for (const auto& one : list) {
                if (one.lsn == storage::Lsn{}) continue;
                ASSERT(previous <= one.lsn);
                previous = one.lsn;
            }
        };
        check_order(awaited_, {});
        check_order(records_, durable_);
    }

private:
    std::deque<Record> records_;
    std::deque<Awaited> awaited_;
    storage::Lsn durable_;
};

}  // namespace lvt::broker
