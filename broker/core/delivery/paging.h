// Paging: moves messages out of memory when queues outgrow it, to the store or to pages, and reads
// them back.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/pages/pages.h"
#include "broker/core/queue/page_codec.h"

#include <memory>
#include <optional>
#include <unordered_map>

namespace lvt::broker {

class Paging {
public:
    explicit Paging(CoreContext& core) : core_(core) {}

    /// Pages messages out if queues use too much memory. It is called at the end of a turn.
    void page_out_if_needed() {
        pages_.scratch().end_turn();
        more_ = core_.topology.resident_bytes() > core_.options.resident_bytes_max;
        if (more_ && core_.now.monotonic >= next_page_out_) page_out();
    }
    /// Returns the time when page_out_if_needed() must be called again.
    std::optional<Milliseconds> next_page_out() const {
        return more_ ? std::optional(next_page_out_) : std::nullopt;
    }
    /// Returns true if messages arrive faster than they can be paged out.
    bool lags() const {
        return more_ && core_.topology.resident_bytes() > 2 * core_.options.resident_bytes_max;
    }
    /// Returns true if paging lags and nothing can be paged out right now.
    bool holds_up() const { return lags() && core_.now.monotonic < next_page_out_; }
    std::uint64_t unwritten_bytes() const { return pages_.scratch().unwritten_bytes(); }

    /// Requests the messages that consumers will need next from the store.
    void read_ahead(Queue& queue);
    /// Requests the first message of each priority, which may expire.
    void read_fronts(Queue& queue);
    /// With `much`, it reads as much as it would for a waiting consumer.
    void request_page_in(Queue& queue, bool much = false);
    // The following functions require that no read of the queue is in progress. Their result is
    // complete when that is true again.

    /// Reads cold messages from `from` on, without paging them in.
    std::shared_ptr<PagedPeek> peek(Queue& queue, storage::Seq from, std::size_t bytes_max);
    std::shared_ptr<const PagedPeek> peek(Queue& queue, const QueuePage& page);
    void load_page(Queue& queue, std::optional<storage::PageId> page);
    /// Pages in only these messages of a page. `positions` must ascend.
    void load_only(Queue& queue, storage::PageId page, std::vector<storage::Seq> positions);
    /// Lets a queue that a damaged page has stopped try to read that page again.
    void retry_pages(Queue& queue);
    /// Drops the pages of a queue that is being purged or deleted.
    void drop_pages(const Queue& queue);
    std::vector<storage::SeqRun> stored_runs(storage::PageId page) const {
        return pages_.stored_runs(page);
    }
    /// These two concern the pages of the queue's PendingDeadLetters.
    void load_waiting(Queue& queue);
    void drop_waiting_pages(const Queue& queue);

    // These handle the store's replies. They return the queue, or null if it has been deleted.
    Queue* on_read(LoadedBatch batch);
    std::vector<Queue*> on_page(const LoadedPage& block);
    void on_pages_settled(std::uint64_t bytes) { pages_.scratch().on_written(bytes); }

    /// Has the store reclaim the space of every queue and replica: now if it is empty, and
    /// otherwise when it becomes empty. Called at the start and after each retirement.
    void reclaim_when_empty();

private:
    void page_out();
    void read(Queue& queue, ReadRequest request);
    void read_level(Queue& queue, std::size_t level);
    /// Divides the memory among the queues that are being read, so that what they read ahead is not
    /// paged out again. The reads since the queue's last one tell how many those are.
    std::uint64_t share_of_reader(const Queue& queue) const;
    std::size_t read_bytes(const Queue& queue, bool much) const;
    void lift_level(Queue& queue, LoadedBatch& batch);
    Queue* on_arrived(std::optional<Pages::Arrived> page);
    /// Returns the batch's messages, without settled and unreadable ones.
    std::vector<QueuedMessage> entries_of(const Queue& queue, LoadedBatch& batch);
    /// Returns the cold messages that the batch should have and lacks, and reports the first one.
    std::vector<storage::Seq> check_batch(Queue& queue, const LoadedBatch& batch);
    void page_in(Queue& queue, LoadedBatch& batch);
    bool take_if_awaited(Queue& queue, const QueuedMessage& entry);
    /// Takes the reserved messages of a batch ahead of their turn.
    void take_reserved(Queue& queue, LoadedBatch& batch);
    /// Requests the next reserved messages, if any are awaited.
    void read_reserved(Queue& queue);
    void settle_missing(Queue& queue, const LoadedBatch& batch);
    /// Moves the entries that are awaited from `entries` to their reservations.
    void keep_held(Queue& queue, std::vector<QueuedMessage>& entries);
    template <class Visit>
    void for_each_large_queue(std::uint64_t limit, std::uint64_t large, Visit&& visit);
    /// Returns false if it has stopped early, so that other work gets its turn.
    bool write_pages(std::uint64_t enough, std::uint64_t head_bytes);

    CoreContext& core_;
    Milliseconds next_page_out_{0};
    /// More messages must be paged out at next_page_out_.
    bool more_ = false;
    storage::PageId last_page_id_;
    std::uint64_t reads_ = 0;
    Pages pages_{core_};
    /// These are the reads in progress that only inspect messages.
    std::unordered_map<storage::QueueUid, std::shared_ptr<PagedPeek>> peeks_;
    std::unordered_map<storage::PageId, std::shared_ptr<PagedPeek>> page_peeks_;
    /// For these pages that are being loaded, only the listed messages are paged in.
    std::unordered_map<storage::PageId, std::vector<storage::Seq>> chosen_;
};

}  // namespace lvt::broker
