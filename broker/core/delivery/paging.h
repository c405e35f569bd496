// Paging: moves messages out of memory when queues outgrow it, to the store or to pages, and reads
// them back.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/queue/page_codec.h"

#include <memory>
#include <optional>
#include <unordered_map>

namespace lvt::broker {

/// Messages of a queue that are not in memory, for somebody who only looks at them: they stay where they are.
struct PagedLook {
    /// Ascending, none settled.
    std::vector<QueuedMessage> entries;
    /// All in front of it has been read.
    storage::Seq covered = 0;
    /// The messages below `covered` that exist and cannot be read.
    std::vector<storage::Seq> unreadable;
    /// If this is not empty, the read has met a damaged table and has covered nothing.
    std::string damage;
};

class Paging {
public:
    explicit Paging(CoreContext& core) : core_(core) {}

    /// At the end of a turn.
    void page_out_if_needed() {
        more_ = core_.topology.resident_bytes() > core_.options.resident_bytes_max;
        if (more_ && core_.now.monotonic >= next_page_out_) page_out();
    }
    /// When it is to be asked again.
    std::optional<Milliseconds> next_page_out() const {
        return more_ ? std::optional(next_page_out_) : std::nullopt;
    }
    /// More has come than could be put out of memory, and more is to go soon.
    bool lags() const {
        return more_ && core_.topology.resident_bytes() > 2 * core_.options.resident_bytes_max;
    }
    /// It lags, and nothing can go just now.
    bool holds_up() const { return lags() && core_.now.monotonic < next_page_out_; }

    /// Has the store give back what consumers will ask for next.
    void read_ahead(Queue& queue);
    /// `much`: as if somebody waited for them.
    void request_page_in(Queue& queue, bool much = false);
    // These require that nothing of the queue is on its way. The answer is there when that is so again.

    /// At what is cold from there on.
    std::shared_ptr<const PagedLook> look(Queue& queue, storage::Seq from, std::size_t bytes_max);
    std::shared_ptr<const PagedLook> look(Queue& queue, const QueuePage& page);
    void load_page(Queue& queue, std::optional<storage::PageId> page);
    /// Brings these messages of any page back, `positions` ascending.
    void load_only(Queue& queue, storage::PageId page, std::vector<storage::Seq> positions);
    /// The queue is purged, or about to go.
    void drop_pages(const Queue& queue);

    // Answers of the store. The queue has these messages in memory again; null: it is gone.
    Queue* on_read(LoadedBatch batch);
    Queue* on_page(LoadedPage page);
    void on_pages_settled(std::uint64_t bytes);
    void on_retired(storage::Lsn last);

    /// Has the store reclaim the space of every queue and replica: now if it is empty, and
    /// otherwise when it becomes empty. Called at the start and after each retirement.
    void reclaim_when_empty();

private:
    void page_out();
    std::size_t peek_bytes() const;
    /// Without what is settled or unreadable.
    std::vector<QueuedMessage> entries_of(const Queue& queue, LoadedBatch& batch);
    /// Returns the cold messages that the batch should have and lacks, and reports the first one.
    std::vector<storage::Seq> check_batch(Queue& queue, const LoadedBatch& batch);
    void settle_missing(Queue& queue, const LoadedBatch& batch);
    /// Takes out what clients have held since before the start.
    static void keep_held(
        Queue& queue, ReservedMessages& held, std::vector<QueuedMessage>& entries);
    template <class Visit>
    void for_each_large_queue(std::uint64_t limit, std::uint64_t large, Visit&& visit);
    void put_page(storage::PageId id, storage::Draft page);
    void write_pages(std::uint64_t limit, std::uint64_t head_bytes);

    CoreContext& core_;
    Milliseconds next_page_out_{0};
    /// There is more to put out of memory then.
    bool more_ = false;
    storage::PageId last_page_id_;
    /// By the queue that asked for it.
    std::unordered_map<storage::PageId, storage::QueueUid> loading_;
    /// Of the reads that are under way, those that only look.
    std::unordered_map<storage::QueueUid, std::shared_ptr<PagedLook>> looks_;
    std::unordered_map<storage::PageId, std::shared_ptr<PagedLook>> page_looks_;
    /// Of the pages that are on their way, those of which little is to come back.
    std::unordered_map<storage::PageId, std::vector<storage::Seq>> chosen_;
    /// Handed to the store and not on the disk yet.
    std::uint64_t unwritten_bytes_ = 0;
};

}  // namespace lvt::broker
