// ScratchBlocks keeps the paged-out messages that the store does not have. They are written to the
// scratch file in blocks, each message once however many queues have it. Every message there has a
// number, its place, and a block is named after the place of its first message.
#pragma once

#include "broker/core/context/core_context.h"

#include <map>
#include <unordered_map>
#include <vector>

namespace lvt::broker {

class ScratchBlocks {
public:
    using Place = std::uint64_t;

    explicit ScratchBlocks(CoreContext& core) : core_(core) {}

    /// Returns the place of a message that a queue has just paged out. The place must be released.
    Place add(MessagePtr message);
    /// Writes the messages that are new since the last call as one block.
    void end_block();
    void release(Place place);

    /// Requests the block that has this place for a page.
    void read(Place place, storage::PageId page);
    /// Returns the pages that have requested the block.
    std::vector<storage::PageId> on_read(storage::PageId block);

    /// Writes the blocks that wait for disk space, and frees the messages that were remembered for
    /// other queues which no longer have them.
    void end_turn() {
        if (!waiting_.empty()) write_waiting();
        const std::uint64_t resident = core_.topology.resident_bytes();
        if (shared_bytes_ > resident + resident / 4) sweep_shared();
    }
    /// Returns the bytes that are on their way to the scratch file, and so still use memory.
    std::uint64_t unwritten_bytes() const { return unwritten_bytes_; }
    /// Returns the part of that which the store has received.
    std::uint64_t writing_bytes() const { return unwritten_bytes_ - waiting_bytes_; }
    void on_written(std::uint64_t bytes) { unwritten_bytes_ -= std::min(unwritten_bytes_, bytes); }

private:
    struct Block {
        Place end = 0;
        /// This counts the places that have not been released.
        std::uint64_t uses = 0;
        std::vector<storage::PageId> readers = {};
    };
    using Blocks = std::map<Place, Block>;
    struct Shared {
        MessagePtr message;
        Place place = 0;
    };

    /// Returns the end if the block has been dropped.
    Blocks::iterator find(Place place);
    void drop_if_unused(Blocks::iterator block);
    void write_waiting();
    /// Sends the block to the store, if it is still here.
    void write(Place block);
    void sweep_shared();

    CoreContext& core_;
    Blocks blocks_;
    Place next_place_ = 1;
    std::vector<MessagePtr> next_block_;
    /// These messages have a place, and other queues still have them in memory.
    std::unordered_map<const Message*, Shared> shared_;
    std::uint64_t shared_bytes_ = 0;
    /// These blocks stay in memory until the disk has room for them.
    std::map<Place, storage::Draft> waiting_;
    std::uint64_t waiting_bytes_ = 0;
    std::uint64_t unwritten_bytes_ = 0;
};

}  // namespace lvt::broker
