// The Reclaimer frees the space of settled messages and deleted queues, on its own thread.
#pragma once

#include "storage/store/cold_store.h"

#include <set>

namespace lvt::storage {

/// Any thread may call it.
class Reclaimer {
public:
    Reclaimer(StoreContext& store, Journal& journal, ColdStore& cold)
        : store_(store), journal_(journal), cold_(cold) {}

    void start();
    void join() { thread_.join(); }

    /// The messages below `floor` may be dropped once the commit `after` is durable.
    void raise_floor(QueueUid queue, Seq floor, Lsn after);
    void on_deleted(QueueUid queue);
    void on_compaction_failed();
    void on_durable();
    /// A thorough sweep rewrites every table that has dead entries.
    void request_sweep(bool is_thorough);

private:
    struct Floor {
        Seq seq = 0;
        Lsn after;
    };

    Result<void> run();
    bool has_durable_floor() const;
    /// Asks for another sweep if this one is incomplete.
    Result<void> sweep(bool is_thorough);
    /// Reports the deleted queues that have no chunks left.
    Result<void> find_gone();

    StoreContext& store_;
    Journal& journal_;
    ColdStore& cold_;
    /// These queues may still have chunks. Only the thread uses this.
    std::set<QueueUid> deleted_;

    /// Its mutex guards the rest.
    StoreThread thread_;
    std::map<QueueUid, Floor> floors_;
    std::set<QueueUid> newly_deleted_;
    bool compaction_failed_ = false;
    bool sweep_due_ = false;
    bool sweep_is_thorough_ = false;
};

}  // namespace lvt::storage
