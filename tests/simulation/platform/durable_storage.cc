// This file replaces broker/node/durable_storage.cc. The stores are those of the host's Disk.
#include "broker/node/durable_storage.h"

#include "tests/simulation/platform/platform.h"

#include <optional>

namespace lvt::broker {
namespace {

/// A node's store works on a loop of its own, and loses some of its last commits when it closes.
/// A store that has been set aside is only read, and replies at once.
class SimulatedStore final : public storage::DurableStore {
public:
    explicit SimulatedStore(std::filesystem::path directory) : directory_(std::move(directory)) {
        if (directory_ == disk_.directory()) timer_.emplace(loop_.emplace(), [this] { work(); });
    }
    ~SimulatedStore() override {
        content_.store.crash();
        disk_.close(directory_);
    }
    SimulatedStore(const SimulatedStore&) = delete;
    SimulatedStore& operator=(const SimulatedStore&) = delete;

    Result<storage::Lsn> recover(storage::RecoveryVisitor& visitor) override {
        if (!loop_ && takes_fault(sim::RescueFault::cannot_open))
            return Error{ErrorKind::io, "a simulated input/output error"};
        return content_.store.recover(visitor);
    }
    Result<void> start(storage::StoreEvents events) override {
        if (!loop_) {
            events.on_read = [this, pass_on = std::move(events.on_read)](storage::ColdBatch batch) {
                damage(batch);
                pass_on(std::move(batch));
            };
        }
        return content_.store.start(std::move(events));
    }
    void append(storage::Lsn lsn, storage::Draft record) override {
        const Bytes bytes = std::move(record).take().join();
        unsynced_.push_back(sim::numbers_in(bytes));
        busy().append(lsn, bytes);
    }
    void read(const storage::ColdRead& read) override {
        busy().read(read);
        if (!loop_) work();
    }
    void copy_to(storage::CopyRequest request) override { busy().copy_to(std::move(request)); }
    void follow_journal() override { busy().follow_journal(); }
    void provide_snapshot(storage::StateSnapshot snapshot) override {
        busy().provide_snapshot(std::move(snapshot));
    }
    void reclaim(storage::QueueUid queue, storage::Seq floor) override {
        busy().reclaim(queue, floor);
    }
    void write_page(storage::PageId id, storage::Draft bytes) override {
        busy().write_page(id, std::move(bytes));
    }
    void take_page(storage::PageId id) override { busy().take_page(id); }
    void drop_page(storage::PageId id) override { busy().drop_page(id); }
    storage::StoreHealth health() const override {
        const storage::Lsn durable = content_.store.durable();
        return {storage::Lsn(durable.value() + unsynced_.size()), durable, {}};
    }
    Result<void> close() override {
        if (platform_.below(3) == 0) sync(platform_.below(unsynced_.size() + 1));
        content_.store.crash();
        return {};
    }

private:
    /// Returns the store, and schedules the work that the caller is about to give it.
    storage::MemoryStore& busy() {
        if (timer_ && !std::exchange(has_work_, true))
            timer_->arm_at_latest(
                platform_.now + platform_.up_to(host_.sync_time_max), platform_.now);
        return content_.store;
    }

    void work() {
        has_work_ = false;
        sync(unsynced_.size());
        while (content_.store.step()) {
        }
    }

    void sync(std::size_t commits) {
        content_.store.sync(commits);
        for (; commits > 0; --commits, unsynced_.pop_front())
            content_.messages.insert(unsynced_.front().begin(), unsynced_.front().end());
    }

    bool takes_fault(sim::RescueFault fault) {
        if (disk_.rescue_fault != fault) return false;
        disk_.rescue_fault = sim::RescueFault::none;
        return true;
    }

    void damage(storage::ColdBatch& batch) {
        if (batch.messages.empty() || !takes_fault(sim::RescueFault::loses_a_message)) return;
        for (const std::uint64_t number : sim::numbers_in(batch.messages.back().content))
            disk_.unreadable.insert(number);
        batch.messages.pop_back();
    }

    sim::Platform& platform_ = *sim::Platform::active();
    sim::Host& host_ = *platform_.running;
    sim::Disk& disk_ = host_.disk;
    const std::filesystem::path directory_;
    sim::Content& content_ = disk_.open(directory_);
    /// It has the numbers of the messages in each commit that is not durable yet.
    std::deque<std::vector<std::uint64_t>> unsynced_;
    bool has_work_ = false;
    std::optional<EventLoop> loop_;
    std::optional<LoopTimer> timer_;
};

}  // namespace

std::shared_ptr<storage::DurableStore> make_durable_store(storage::StoreOptions options, LogSink&) {
    return std::make_shared<SimulatedStore>(std::move(options.dir));
}

}  // namespace lvt::broker
