// ReadGate delays reads from disk until the messages that they bring fit into memory.
//
// It compares all messages in memory, in queues, commits and connections alike, with
// CoreOptions::message_bytes_max. Reads of small messages always pass, because Paging bounds what
// they add. So clients that hold large messages for a long time cannot stop the queues of small
// ones.
#pragma once

#include "broker/core/context/core_context.h"
#include "broker/core/queue/page_codec.h"

#include <list>
#include <optional>
#include <unordered_map>
#include <variant>
#include <vector>

namespace lvt::broker {

class ReadGate {
public:
    explicit ReadGate(CoreContext& core) : core_(core) {}

    /// Takes the reads out of the turn's output, and appends those that may begin.
    void end_turn() {
        if (!core_.output.store.empty() || !waiting_.empty()) filter_requests();
    }
    void on_read(const LoadedBatch& batch);
    void on_page(const LoadedPage& page) { finish(page.id); }
    /// Other threads free messages too, so waiting reads are checked by a timer.
    std::optional<Milliseconds> next_deadline() const;

private:
    using Source = std::variant<storage::QueueUid, storage::PageId>;
    struct Read {
        Source source;
        /// This estimates the size of a large message, and is 0 for small ones.
        std::uint64_t bytes = 0;
    };
    struct WaitingRead {
        Read read;
        StoreRequest request;
    };

    void filter_requests();
    /// Returns true if the request is a read, and adds it to the waiting ones.
    bool intercept(const StoreRequest& request);
    std::uint64_t expected_bytes(storage::QueueUid uid) const;
    bool fits(std::uint64_t bytes) const;
    void finish(Source source);
    void warn();

    CoreContext& core_;
    std::list<WaitingRead> waiting_;
    std::vector<Read> running_;
    /// This has the size of each page that consists of one large message.
    std::unordered_map<storage::PageId, std::uint64_t> large_pages_;
    /// The log reports the waiting reads at this monotonic time, unless one begins before.
    Milliseconds warns_at_{0};
};

}  // namespace lvt::broker
