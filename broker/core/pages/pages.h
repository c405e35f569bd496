// Pages keeps the messages that queues have paged out, and brings them back. A page only lists
// its messages. They are in the store, or else in the scratch file (ScratchBlocks).
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/pages/page_index.h"
#include "broker/core/pages/scratch_blocks.h"
#include "broker/core/queue/page_codec.h"

#include <optional>
#include <unordered_map>
#include <vector>

namespace lvt::broker {

class Pages {
public:
    /// Holds a page that is back in memory, and no longer here. If it has no entries, it cannot be
    /// read, and stays here until it is dropped.
    struct Arrived {
        storage::QueueUid queue;
        storage::PageId id;
        std::vector<QueuedMessage> entries;
    };

    explicit Pages(CoreContext& core) : core_(core) {}

    void put(const Queue& queue, storage::PageId id, std::vector<QueuedMessage> entries);
    /// Requests the page. One of the replies to this returns it, unless it is dropped meanwhile.
    void load(storage::PageId id);
    bool is_loading(storage::PageId id) const { return !pages_.at(id).loading.empty(); }
    std::vector<Arrived> on_block(const LoadedPage& block);
    std::optional<Arrived> on_read(LoadedBatch batch);
    void drop(storage::PageId id);
    /// Returns the seqs of the page's messages that the store has.
    std::vector<storage::SeqRun> stored_runs(storage::PageId id) const;

    ScratchBlocks& scratch() { return scratch_; }
    const ScratchBlocks& scratch() const { return scratch_; }

private:
    struct Page {
        storage::QueueUid queue;
        PageIndex index;
        /// Its seqs are the places of the same entries in the scratch file, or PageIndex::kNone.
        PageIndex places;
        /// These bound stored_priority() of the messages that the store has.
        std::uint8_t priority_min = 0;
        std::uint8_t priority_max = 0;
        /// While the page is being loaded, it has the entries and the messages that have arrived.
        std::vector<QueuedMessage> loading = {};
    };

    /// Requests the messages that the page still lacks, or returns the page if it lacks none.
    std::optional<Arrived> complete(storage::PageId id, Page& page);
    static Arrived fail(storage::PageId id, Page& page);

    CoreContext& core_;
    std::unordered_map<storage::PageId, Page> pages_;
    ScratchBlocks scratch_{core_};
};

}  // namespace lvt::broker
