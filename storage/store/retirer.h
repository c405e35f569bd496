// The Retirer moves old commits from the journal to the ColdStore, on its own thread. It does so when
// the journal exceeds its size, when space is short, and when that frees space in a large store
// that has become quiet. The same thread fills the ballast.
#pragma once

#include "storage/store/cold_store.h"
#include "storage/store/store_reader.h"

namespace lvt::storage {

/// Any thread may call it.
class Retirer {
public:
    /// Every relief drops the spare segments.
    struct Relief {
        /// All commits are retired, as far as there is space for that.
        bool empties_journal = false;
        /// The same happens unless nearly all of the journal consists of live messages.
        bool empties_sparse_journal = false;
        /// The tables lose all settled messages, however many writes that takes.
        bool is_thorough = false;
    };
    /// It runs before the journal's segments are reused.
    using OnRetired = std::function<void(Lsn target, bool is_thorough)>;

    Retirer(
        StoreContext& store, Ballast& ballast, DiskLedger& ledger, Journal& journal,
        ColdStore& cold, StoreReader& reader, OnRetired on_retired)
        : store_(store),
          ballast_(ballast),
          ledger_(ledger),
          journal_(journal),
          cold_(cold),
          reader_(reader),
          on_retired_(std::move(on_retired)) {}

    /// It must be called before the journal starts.
    void start();
    void join() { thread_.join(); }

    void on_durable();
    /// A store that is being read is not quiet, because its journal may soon be consumed.
    void on_read();
    void provide_snapshot(StateSnapshot snapshot);
    /// The retirement begins when `last` is durable.
    void retire_up_to(Lsn last);
    /// Gives space back. It asks for a snapshot, because only that tells all that is settled.
    void relieve(Relief relief);
    /// The ballast should grow.
    void fill_ballast();
    /// Some ballast was released, so the thread begins to watch for free space.
    void on_ballast_used() {
        thread_.tell([] {});
    }
    /// Returns the last retired commit. The journal keeps all later ones until release_journal().
    Lsn hold_journal();
    void release_journal();

private:
    using Lock = StoreThread::Lock;
    /// A retirement that waits for its snapshot.
    struct Round {
        /// It retires at least one segment of the commits up to this one, even if it must wait.
        Lsn needed;
        /// It goes on up to this commit while there is space.
        Lsn wanted;
        std::optional<Relief> relief;
    };

    Result<void> run();
    void await_work(Lock& lock);
    bool has_work() const;
    /// Returns true if the store is large, and may have space to give back when it is quiet.
    bool is_untidy() const;
    void count_quiet_time();
    void add_relief(Relief relief);
    std::optional<Lsn> needed_target() const;
    void begin_round(Lock& lock);
    Result<void> finish_round(Lock& lock);
    /// Returns true if emptying the journal would free enough space to be worth the writes.
    Result<bool> is_journal_sparse(const StateSnapshot& snapshot) const;
    /// A retirement has its messages on disk twice until it ends, and no table can be deleted while
    /// it waits for space. So it takes only the segments that fit.
    Lsn choose_target(const Round& round, const StateSnapshot& snapshot) const;
    void give_back(Lsn target, bool drops_spares);
    bool can_retire() const;

    StoreContext& store_;
    Ballast& ballast_;
    DiskLedger& ledger_;
    Journal& journal_;
    ColdStore& cold_;
    StoreReader& reader_;
    OnRetired on_retired_;

    /// Its mutex guards the rest.
    StoreThread thread_;
    std::optional<Relief> relief_;
    // The last relief, and the last thorough one, knew the commits up to these.
    std::optional<Lsn> relieved_;
    std::optional<Lsn> swept_;
    /// The thread wakes up regularly, to refill the ballast or to notice that the store is quiet.
    bool is_watching_ = false;
    Milliseconds quiet_for_{0};
    /// This was DiskLedger::total_bytes() when `quiet_for_` was last updated.
    std::uint64_t seen_bytes_ = 0;
    // The last retirement found these.
    std::uint64_t table_bytes_ = 0;
    std::size_t queue_count_ = 0;
    bool ballast_grows_ = false;
    /// The commits up to this one are retired.
    Lsn applied_;
    Lsn early_;
    std::optional<Round> round_;
    std::optional<StateSnapshot> provided_;
    bool is_journal_held_ = false;
};

}  // namespace lvt::storage
