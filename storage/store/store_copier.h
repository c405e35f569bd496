// The StoreCopier makes the copies of a running store, on a thread that starts with the first one.
// It neither writes to the data directory nor waits for a write, so it works on a full disk.
#pragma once

#include "storage/store/retirer.h"

namespace lvt::storage {

/// Any thread may call it.
class StoreCopier {
public:
    StoreCopier(
        StoreContext& store, const DiskLedger& ledger, Journal& journal, ColdStore& cold,
        Retirer& retirer)
        : store_(store), ledger_(ledger), journal_(journal), cold_(cold), retirer_(retirer) {}

    /// The copy begins when `upto` is durable, or cannot be written for lack of space.
    void copy_to(CopyRequest request, Lsn upto);
    /// See DurableStore::end_copy().
    void end_copy(std::optional<Lsn> whole_up_to);
    /// The store must be stopping.
    void join();

private:
    using Lock = StoreThread::Lock;
    struct Copy {
        CopyRequest request;
        Lsn upto;
        /// This is set by end_copy().
        std::optional<Result<Lsn>> whole_up_to;
    };

    /// Requires the mutex.
    Result<void> prepare_copy();
    Result<void> run();
    /// The journal must keep all commits after `retired`.
    Result<void> make(const Copy& wanted, Lsn retired);
    void await_durable(Lsn upto);
    /// Returns the argument of end_copy().
    Result<Lsn> await_end(const Copy& wanted);

    StoreContext& store_;
    const DiskLedger& ledger_;
    Journal& journal_;
    ColdStore& cold_;
    Retirer& retirer_;

    /// Its mutex guards the rest.
    StoreThread thread_;
    bool has_thread_ = false;
    std::unique_ptr<Copy> copy_;
};

}  // namespace lvt::storage
