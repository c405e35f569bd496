#include "broker/node/queue_rescue.h"

#include "broker/core/commit/queue_log.h"
#include "broker/core/core.h"
#include "broker/core/message/message_record.h"
#include "broker/core/queue/page_codec.h"
#include "broker/core/topology/topology.h"
#include "broker/node/durable_storage.h"
#include "broker/node/set_aside.h"
#include "protocol/base/random.h"
#include "storage/durable_file.h"
#include "storage/posix_fs.h"

#include <fmt/format.h>

#include <algorithm>
#include <condition_variable>
#include <exception>
#include <future>
#include <limits>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

namespace lvt::broker {
namespace {

constexpr std::size_t kRescueReadBytes = 1 << 20;
constexpr std::uint64_t kRescueMemoryBytes = 8 << 20;
constexpr std::uint64_t kLastLsn = std::numeric_limits<std::uint64_t>::max();

/// Wraps the old store in calls that block.
class OldStore {
public:
    OldStore(std::filesystem::path directory, LogSink& log)
        : directory_(std::move(directory)), log_(log) {}

    Result<void> open() {
        storage::StoreOptions options;
        options.dir = directory_;
        options.ballast_bytes = 0;
        options.segment_bytes = options.memtable_bytes = options.cache_bytes = kRescueMemoryBytes;
        options.open_tables_max = 32;
        options.marks_end = true;
        CoreOptions core_options;
        core_options.durable = true;
        store_.reset();
        core_ = Core::create(std::move(core_options), 1, random_, log_);
        store_ = make_durable_store(std::move(options), log_);
        LVT_TRY(store_->recover(core_->recovery(storage::Lsn{kLastLsn})));
        storage::StoreEvents events;
        events.on_durable = events.on_want_snapshot = events.on_retired = [](storage::Lsn) {};
        events.on_read = [this](storage::ColdBatch batch) { deliver(std::move(batch)); };
        events.on_fatal = [this](Error error) { deliver(std::move(error)); };
        return store_->start(std::move(events));
    }

    const Topology& topology() const { return core_->topology(); }

    Result<storage::ColdBatch> read(storage::QueueUid queue, storage::Seq from, storage::Seq to) {
        store_->read({queue, from, to, kRescueReadBytes});
        std::unique_lock lock(mutex_);
        arrived_.wait(lock, [this] { return result_.has_value(); });
        return std::exchange(result_, std::nullopt).value_or(Error{});
    }

    Result<void> repair() {
        const auto repaired = std::make_shared<std::promise<Result<void>>>();
        store_->repair([repaired](Result<void> result) { repaired->set_value(std::move(result)); });
        return repaired->get_future().get();
    }

private:
    void deliver(Result<storage::ColdBatch> result) {
        const std::lock_guard lock(mutex_);
        if (!result_ || result_->has_value()) result_ = std::move(result);
        arrived_.notify_one();
    }

    const std::filesystem::path directory_;
    LogSink& log_;
    SystemRandom random_;
    std::mutex mutex_;
    std::condition_variable arrived_;
    std::optional<Result<storage::ColdBatch>> result_;  // guarded by mutex_
    std::unique_ptr<Core> core_;
    /// Its threads use the members above.
    std::shared_ptr<storage::DurableStore> store_;
};

Result<void> permit_all_loss(const std::filesystem::path& directory) {
    storage::PosixFs files;
    LVT_TRY(files.make_directory(directory / "journal"));
    const std::string holes = fmt::format("without-1-{}", kLastLsn);
    LVT_TRY(storage::store_file(files, directory / "journal" / holes, ""));
    return storage::store_file(files, directory / storage::kTableLossPermission, "");
}

/// Each permission covers one hole, so a journal with several holes needs several attempts.
/// `before_loss` runs before data is given up.
Result<void> open_with_loss(
    OldStore& old, const std::filesystem::path& directory,
    const std::function<Result<void>()>& before_loss) {
    (void)storage::PosixFs().remove(directory / "FORMAT");
    Result<void> opened = old.open();
    for (std::string before; opened.has_error() && opened.error().kind == ErrorKind::corrupt;) {
        // RocksDB writes a manifest with a new number at each attempt, and its errors name that.
        const std::string& message = opened.error().message;
        const std::string cause = message.substr(0, message.find("MANIFEST-"));
        if (std::exchange(before, cause) == cause) break;
        LVT_TRY(before_loss());
        LVT_TRY(permit_all_loss(directory));
        opened = old.open();
    }
    return opened;
}

/// Stores a batch that has only unsettled messages. Returns false to cancel.
using BatchSink = std::function<bool(storage::ColdBatch batch, const LoadedBatch& loaded)>;

/// Returns the number of messages that were stored.
Result<std::uint64_t> read_messages(
    OldStore& old, const QueueRecord& record, storage::Target next, const BatchSink& sink) {
    MessagePool pool;
    std::uint64_t copied = 0;
    for (bool repaired = false; next.seq < record.next_seq();) {
        LVT_TRY_ASSIGN(storage::ColdBatch batch, old.read(next.queue, next.seq, record.next_seq()));
        if (!batch.damage.empty()) {
            if (std::exchange(repaired, true)) return Error{ErrorKind::corrupt, batch.damage};
            LVT_TRY(old.repair());
            continue;
        }
        next.seq = batch.covered;
        std::erase_if(batch.messages, [&](const auto& one) { return !record.lives(one.seq); });
        LoadedBatch loaded = load(pool, batch);
        std::erase_if(loaded.messages, [](const auto& one) { return one.message.has_error(); });
        copied += loaded.messages.size();
        if (!loaded.messages.empty() && !sink(std::move(batch), loaded))
            return Error{ErrorKind::io, "the node stops"};
    }
    return copied;
}

/// Passes the queue's messages on, and marks the directory if some are missing. Returns false if
/// the store has failed and answers no further read.
Result<bool> copy_messages(
    const std::filesystem::path& directory, OldStore& old, const QueueRecord& record,
    storage::Target from, const BatchSink& sink) {
    from.seq = std::min(std::max(from.seq, record.settled().floor()), record.next_seq());
    std::uint64_t expected = 0;
    for (const storage::SeqRun& run :
         record.settled().missing({from.seq, record.next_seq() - from.seq}))
        expected += run.count;
    const Result<std::uint64_t> copied = read_messages(old, record, from, sink);
    if (copied.has_error() && copied.error().kind != ErrorKind::corrupt) return copied.error();
    if (copied.has_error() || *copied < expected)
        LVT_TRY(put_mark(directory, SetAsideMark::incomplete));
    return copied.has_value();
}

Bytes commit_payload(const LoadedBatch& loaded) {
    SystemRandom random;
    storage::RecordWriter out;
    for (const LoadedBatch::Stored& stored : loaded.messages) {
        const Message& message = **stored.message;
        const storage::Target target{loaded.queue, stored.seq};
        // The highest bit keeps the ID apart from those that a node derives from its commits.
        const std::uint64_t body_id = is_in_pieces(message) ? random.next() | ~(kLastLsn >> 1) : 0;
        write_whole(out, message, {&target, 1}, stored.header, body_id);
    }
    return out.take();
}

Result<void> rescue_queue(const QueueRescue& rescue, OldStore& old, storage::Target from) {
    const QueueRecord* const record = old.topology().find_record(from.queue);
    if (!record) return {};
    LVT_TRY_ASSIGN(
        const bool is_open,
        copy_messages(
            rescue.directory, old, *record, from, [&](const auto&, const LoadedBatch& loaded) {
                return rescue.store(commit_payload(loaded));
            }));
    storage::RecordWriter state;
    write_state(state, record->state(from.queue));
    if (!rescue.store(state.take())) return Error{ErrorKind::io, "the node stops"};
    return is_open ? Result<void>() : old.open();
}

Result<void> rescue_delay_queue(
    const DelayRescue& rescue, OldStore& old, const DelayingExchange& named, bool has_holes) {
    const VirtualHost* const vhost = old.topology().find_vhost(named.vhost);
    const Exchange* const exchange = vhost ? vhost->find_exchange(named.name) : nullptr;
    // The old data is opened without its cluster, so only the ID identifies the replicated queue.
    const QueueEntry* const in_use = exchange ? exchange->delay_queue() : nullptr;
    const bool was_replicated = in_use && in_use->uid == named.replicated_queue;
    if (has_holes && !was_replicated) LVT_TRY(put_mark(rescue.directory, SetAsideMark::incomplete));
    // With another replicated queue, the old exchange has been deleted, and its messages with it.
    if (!in_use || (exchange->delay_queues.size() > 1 && !was_replicated)) return {};
    const QueueEntry& own = *exchange->delay_queues.front();
    if (own.uid == named.replicated_queue || !own.record()) return {};
    LVT_TRY_ASSIGN(
        const bool is_open,
        copy_messages(
            rescue.directory,
            old,
            *own.record(),
            {own.uid, 1},
            [&](auto batch, const LoadedBatch&) { return rescue.store(named, std::move(batch)); }));
    return is_open ? Result<void>() : old.open();
}

/// Runs `read` on the old store. Data that cannot be read is no error, but marks the directory.
Result<void> with_old_store(
    const std::filesystem::path& directory, LogSink& log,
    const std::function<Result<void>(OldStore&)>& read) {
    Result<void> result;
    try {
        OldStore old(directory, log);
        result = read(old);
    } catch (const std::exception& failure) {
        return Error{ErrorKind::io, failure.what()};
    }
    if (result.has_value() || result.error().kind != ErrorKind::corrupt) return result;
    log.log(LogLevel::error, "cluster: {}", result.error().message);
    return put_mark(directory, SetAsideMark::incomplete);
}

}  // namespace

Result<void> rescue_queues(const QueueRescue& rescue, LogSink& log) {
    return with_old_store(rescue.directory, log, [&](OldStore& old) -> Result<void> {
        LVT_TRY(open_with_loss(old, rescue.directory, [&] {
            return put_mark(rescue.directory, SetAsideMark::incomplete);
        }));
        for (const storage::Target& queue : rescue.queues)
            LVT_TRY(rescue_queue(rescue, old, queue));
        return {};
    });
}

Result<void> rescue_delays(const DelayRescue& rescue, LogSink& log) {
    if (rescue.exchanges.empty()) return {};
    return with_old_store(rescue.directory, log, [&](OldStore& old) -> Result<void> {
        LVT_TRY(open_with_loss(old, rescue.directory, [&] {
            return put_mark(rescue.directory, SetAsideMark::holes);
        }));
        const bool has_holes = has_mark(rescue.directory, SetAsideMark::holes);
        for (const DelayingExchange& exchange : rescue.exchanges)
            LVT_TRY(rescue_delay_queue(rescue, old, exchange, has_holes));
        return {};
    });
}

}  // namespace lvt::broker
