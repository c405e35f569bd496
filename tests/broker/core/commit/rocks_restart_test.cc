// Writes the commits and snapshots of a random workload to the real store, on a disk that fails at
// a random moment. The recovered core and the stored messages must match what was written.
#include "broker/core/message/message_codec.h"
#include "storage/store/rocks_store.h"
#include "tests/broker/core/support/journal_history.h"
#include "tests/broker/core/support/random_work.h"
#include "tests/storage/faulty_fs.h"
#include "tests/storage/rocks_files.h"
#include "tests/storage/seeds.h"

#include <gtest/gtest.h>

#include <condition_variable>
#include <mutex>

namespace lvt::broker {
namespace {

using storage::FaultyFs;
using storage::Lsn;
using storage::Seq;

class RocksRestart {
public:
    explicit RocksRestart(std::uint64_t seed) : random_(seed), graph_(random_, true) {}

    void run() {
        storage::RocksStore store(fs_, small(), log_, storage::rocks_files_on(fs_));
        NoRecovery nothing;
        ASSERT_TRUE(store.recover(nothing).has_value());
        ASSERT_TRUE(store.start(events()).has_value());
        work(store);
        const bool power = random_() % 2 == 0;
        const Lsn durable = power ? durable_up_to() : wait_durable();
        fs_.crash_at(1);
        (void)store.close();
        fs_.restart(power ? FaultyFs::Survival::synced : FaultyFs::Survival::everything);
        check(durable);
    }

private:
    struct NoRecovery final : storage::RecoveryVisitor {
        Result<void> on_snapshot(storage::StateSnapshot) override { return {}; }
        Result<void> on_commit(Lsn, ByteView) override { return {}; }
        Result<void> on_message(Lsn, storage::MessageEntry&) override { return {}; }
    };

    static storage::StoreOptions small() {
        storage::StoreOptions options;
        options.dir = "/data";
        options.journal_bytes_max = 64 << 10;
        options.segment_bytes = 16 << 10;
        options.memtable_bytes = 8 << 20;
        options.cache_bytes = 1 << 20;
        options.ballast_bytes = 0;
        return options;
    }

    storage::StoreEvents events() {
        storage::StoreEvents events;
        events.on_durable = [this](Lsn lsn) { update([&] { durable_ = lsn; }); };
        events.on_want_snapshot = [this](Lsn last) { update([&] { wanted_ = last; }); };
        events.on_retired = [](Lsn) {};
        events.on_read = [this](storage::ColdBatch batch) {
            update([&] { read_ = std::move(batch); });
        };
        events.on_page = [](const storage::Page&) {};
        events.on_pages_settled = [](std::uint64_t) {};
        events.on_fatal = [](const Error&) {};  // The test stops the disk on purpose.
        return events;
    }
    template <class Change>
    void update(Change&& change) {
        const std::lock_guard lock(mutex_);
        change();
        wake_.notify_all();
    }
    Lsn durable_up_to() {
        const std::lock_guard lock(mutex_);
        return durable_;
    }
    Lsn wait_durable() {
        std::unique_lock lock(mutex_);
        wake_.wait(lock, [this] { return durable_ == appended_; });
        return durable_;
    }

    void work(storage::RocksStore& store) {
        SimOptions options;
        options.seed = random_();
        options.lanes = 3;
        options.journal_bytes_max = 10'000;
        options.on_append = [&](Lsn lsn, ByteView record) {
            appended_ = lsn;
            history_.on_append(lsn, record);
            store.append(lsn, Bytes(record));
        };
        options.on_snapshot = [&](const storage::StateSnapshot& snapshot) {
            {
                const std::lock_guard lock(mutex_);
                if (!wanted_ || snapshot.as_of < *wanted_) return;
                wanted_.reset();
            }
            store.provide_snapshot(snapshot);
        };
        SimBroker broker(options);
        SimClient& client = broker.connect();
        client.open_channel(1);
        graph_.declare(client);
        RandomWork work(random_, graph_, false);
        work.connect(broker);
        work.run(300);
    }

    void check(Lsn durable) {
        storage::RocksStore store(fs_, small(), log_, storage::rocks_files_on(fs_));
        CoreOptions options;
        options.durable = true;
        SeededRandom random(1);
        const auto core = Core::create(options, 1, random, log_);
        const Result<Lsn> last = store.recover(core->recovery());
        ASSERT_TRUE(last.has_value()) << last.error().message;
        EXPECT_GE(*last, durable);
        ASSERT_TRUE(core->finish_recovery(*last, ManualClock().now()).has_value());
        history_.forget_after(*last);
        expect_as_written(*core, history_);
        ASSERT_TRUE(store.start(events()).has_value());
        JournalHistory::Live live = history_.live();
        core->topology().for_each_queue([&](const Queue& queue) {
            SCOPED_TRACE("queue " + queue.entry.name);
            check_stored(store, queue, live[queue.uid]);
        });
        ASSERT_TRUE(store.close().has_value());
    }

    void check_stored(
        storage::RocksStore& store, const Queue& queue,
        const std::map<Seq, JournalHistory::Stored>& live) {
        const ColdRange& cold = queue.order.cold();
        std::map<Seq, Bytes> found;
        for (Seq from = cold.from; from < cold.to;) {
            store.read({queue.uid, from, cold.to, 10'000});
            std::unique_lock lock(mutex_);
            wake_.wait(lock, [this] { return read_.has_value(); });
            const storage::ColdBatch batch = *std::exchange(read_, std::nullopt);
            from = batch.covered;
            MessagePool pool;
            for (const storage::StoredMessage& stored : batch.messages) {
                if (queue.is_settled(stored.seq)) continue;
                found[stored.seq] = Bytes((*decode_message(pool, stored.content))->body());
            }
        }
        std::map<Seq, Bytes> expected;
        for (auto at = live.lower_bound(cold.from); at != live.end() && at->first < cold.to; ++at)
            expected[at->first] = at->second.body;
        EXPECT_EQ(found.size(), expected.size());
        EXPECT_TRUE(found == expected);
    }

    std::mt19937_64 random_;
    QueueGraph graph_;
    FaultyFs fs_;
    NullLogSink log_;
    JournalHistory history_;
    Lsn appended_;

    std::mutex mutex_;
    std::condition_variable wake_;
    Lsn durable_;
    std::optional<Lsn> wanted_;
    std::optional<storage::ColdBatch> read_;
};

TEST(RocksRestart, TheStoreAndTheJournalHaveAllThatLives) {
    for (const std::uint64_t seed : storage::seeds(20)) {
        // The store has threads, so a seed fixes the graph and the workload, but not the outcome.
        SCOPED_TRACE("replay with LEVERET_SEED=" + std::to_string(seed));
        RocksRestart(seed).run();
        if (testing::Test::HasFailure()) return;
    }
}

}  // namespace
}  // namespace lvt::broker
