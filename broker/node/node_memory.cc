#include "broker/node/node_memory.h"

#include "storage/store/memory_store.h"

#include <atomic>
#include <utility>

namespace lvt::broker {
namespace {

/// Above this size, the journal drops the messages that have been settled.
constexpr std::uint64_t kMemoryJournalBytes = 8 * 1024 * 1024;

/// Drives a MemoryStore without a thread: each call syncs and delivers its events at once. That is
/// safe because CoreThread::store_events() only post.
class InstantStore final : public storage::DurableStore {
public:
    Result<storage::Lsn> recover(storage::RecoveryVisitor& visitor) override {
        // A start that has failed may have left the store open.
        store_.crash();
        return store_.recover(visitor);
    }
    Result<void> start(storage::StoreEvents events) override {
        return store_.start(std::move(events));
    }
    void copy_to(storage::CopyRequest request) override { store_.copy_to(std::move(request)); }
    void append(storage::Lsn lsn, storage::Draft record) override {
        store_.append(lsn, std::move(record));
        store_.sync();
        durable_ = lsn.value();
        deliver_events();
    }
    void read(const storage::ColdRead& read) override {
        store_.read(read);
        deliver_events();
    }
    void follow_journal() override { store_.follow_journal(); }
    void provide_snapshot(storage::StateSnapshot snapshot) override {
        store_.provide_snapshot(std::move(snapshot));
        deliver_events();
    }
    void reclaim(storage::QueueUid queue, storage::Seq floor) override {
        store_.reclaim(queue, floor);
    }
    void write_page(storage::PageId id, storage::Draft bytes) override {
        store_.write_page(id, std::move(bytes));
        deliver_events();
    }
    void take_page(storage::PageId id) override {
        store_.take_page(id);
        deliver_events();
    }
    void drop_page(storage::PageId id) override { store_.drop_page(id); }
    storage::StoreHealth health() const override {
        const storage::Lsn durable(durable_.load());
        return {durable, durable, {}};
    }
    Result<void> close() override { return store_.close(); }

private:
    void deliver_events() {
        while (store_.step()) {
        }
    }

    storage::MemoryStore store_{kMemoryJournalBytes};
    std::atomic<std::uint64_t> durable_{0};
};

}  // namespace

NodeMemory::NodeMemory() : store(std::make_shared<InstantStore>()) {}

}  // namespace lvt::broker
