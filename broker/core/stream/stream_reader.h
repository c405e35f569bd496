// StreamReader: moves a cursor through a stream. It takes new messages from memory, and has the
// store's reader thread fetch older ones, so the core never waits for them.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/delivery/paging.h"

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

namespace lvt::broker {

class StreamReader {
public:
    StreamReader(CoreContext& core, Paging& paging) : core_(core), paging_(paging) {}

    /// Moves the cursor to the next message that it wants, and returns that message, which is valid
    /// until the stream or the cursor changes. Returns null at the end of the committed messages,
    /// at the end of the turn's time, at a damaged message, and if it has set StreamCursor::wanted.
    QueuedMessage* find_next(Queue& queue, StreamCursor& cursor);
    /// Moves the cursor past the message from find_next(), and returns it as a client gets it.
    MessagePtr take(Queue& queue, StreamCursor& cursor, QueuedMessage& entry);
    /// Returns true if the cursor waits for messages that its batch does not have.
    static bool needs_read(const StreamCursor& cursor);
    /// Starts the read that the cursor wants. Requires that the queue has no read in progress.
    void read(Queue& queue, StreamCursor& cursor);

private:
    /// Returns the first message from `seq` on. It returns null if a read is needed, or if it has
    /// moved `seq` past messages that no longer exist.
    QueuedMessage* fetch(Queue& queue, StreamCursor& cursor, storage::Seq& seq);
    /// Moves the cursor close to the first message from its time on. Returns false if it must wait.
    bool seek(Queue& queue, StreamCursor& cursor);

    CoreContext& core_;
    Paging& paging_;
    /// Cursors hold these batches. A cursor that needs the same messages shares them.
    std::vector<std::pair<storage::QueueUid, std::weak_ptr<PagedPeek>>> batches_;
    std::uint64_t reads_ = 0;
};

}  // namespace lvt::broker
