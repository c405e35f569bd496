#include "storage/store/reclaimer.h"

#include "protocol/base/clock.h"

#include <algorithm>

namespace lvt::storage {
namespace {

constexpr Milliseconds kReclaimInterval{1000};
/// The pause after a sweep is this many times as long as the sweep.
constexpr int kReclaimShare = 4;

}  // namespace

void Reclaimer::start() {
    if (cold_.db() != nullptr) request_sweep(false);
    thread_.start("store reclaimer", store_, [this] { return run(); });
}

void Reclaimer::raise_floor(QueueUid queue, Seq floor, Lsn after) {
    thread_.tell([&] { floors_[queue] = {floor, after}; });
}

void Reclaimer::on_deleted(QueueUid queue) {
    thread_.tell([&] { newly_deleted_.insert(queue); });
}

void Reclaimer::on_compaction_failed() {
    thread_.tell([this] { compaction_failed_ = true; });
}

void Reclaimer::on_durable() {
    const StoreThread::Lock lock(thread_.mutex);
    if (!floors_.empty()) thread_.wake.notify_one();
}

void Reclaimer::request_sweep(bool is_thorough) {
    thread_.tell([&] {
        sweep_due_ = true;
        sweep_is_thorough_ = sweep_is_thorough_ || is_thorough;
    });
}

bool Reclaimer::has_durable_floor() const {
    const Lsn durable = journal_.durable();
    return std::ranges::any_of(
        floors_, [&](const auto& one) { return one.second.after <= durable; });
}

Result<void> Reclaimer::run() {
    const auto now = [] { return SystemClock().now().monotonic; };
    for (;;) {
        std::map<QueueUid, Seq> floors;
        bool has_news = false;
        bool compacts = true;
        bool is_thorough = false;
        {
            StoreThread::Lock lock(thread_.mutex);
            thread_.wake.wait(lock, [&] {
                return store_.is_stopping() || has_durable_floor() || !newly_deleted_.empty() ||
                       compaction_failed_ || sweep_due_;
            });
            if (store_.is_stopping()) return {};
            // A compaction that has failed would fill the disk again and again.
            compacts = !std::exchange(compaction_failed_, false);
            sweep_due_ = false;
            is_thorough = std::exchange(sweep_is_thorough_, false);
            const Lsn durable = journal_.durable();
            for (const auto& [queue, floor] : floors_)
                if (floor.after <= durable) floors[queue] = floor.seq;
            for (const auto& [queue, seq] : floors) floors_.erase(queue);
            has_news = !floors.empty() || !newly_deleted_.empty();
            deleted_.merge(std::exchange(newly_deleted_, {}));
        }
        const Milliseconds begin = now();
        if (has_news) cold_.publish_floors(floors);
        LVT_TRY(sweep(is_thorough));
        LVT_TRY(find_gone());
        cold_.allow_compactions(compacts);
        // Publishers and copies wait for a thorough sweep, so the next one may follow sooner.
        const Milliseconds pause = std::max(kReclaimInterval, (now() - begin) * kReclaimShare);
        store_.pause(is_thorough ? pause / kReclaimShare : pause, StoreContext::Phase::stopping);
    }
}

Result<void> Reclaimer::sweep(bool is_thorough) {
    const Result<bool> swept = cold_.db()->sweep(is_thorough);
    if (swept.has_value() && *swept) return {};
    if (swept.has_error()) {
        // ChunkDb has reported a full disk to on_error, which releases ballast for the next try.
        const ErrorKind kind = swept.error().kind;
        if (kind != ErrorKind::corrupt && kind != ErrorKind::no_space) return swept.error();
        if (kind == ErrorKind::corrupt) store_.note_damage(swept.error());
    }
    request_sweep(is_thorough);
    return {};
}

Result<void> Reclaimer::find_gone() {
    ChunkDb& db = *cold_.db();
    for (auto queue = deleted_.begin(); queue != deleted_.end();) {
        const auto cursor = db.scan(
            ChunkDb::Space::messages, queue_key(*queue), queue_key(QueueUid{queue->value() + 1}));
        cursor->seek(queue_key(*queue));
        const Result<void> status = cursor->status();
        if (status.has_error() && status.error().kind != ErrorKind::corrupt) return status.error();
        if (status.has_error()) store_.note_damage(status.error());
        const bool gone = status.has_value() && !cursor->valid();
        if (gone) cold_.note_gone(*queue);
        queue = gone ? deleted_.erase(queue) : std::next(queue);
    }
    return {};
}

}  // namespace lvt::storage
