// What comes back from the store, made messages of; on its threads, so that the core does not wait for large ones. And pages:
// messages out of memory, one after the other. A page is read by the process that wrote it, so the format may change at any time, and nothing
// in it is checked or parsed again:
//
//   PagedHead (page_codec.cc) | exchange | routing key | properties | body
#pragma once

#include "broker/core/queue/consumer.h"
#include "storage/durable_store.h"

#include <string>
#include <vector>

namespace lvt::broker {

/// Where they are large, it holds the messages until it is written.
storage::Draft page_of(std::vector<MessagePtr> messages);

/// Holds paged-out messages that were read only for inspection. They stay paged out in their queue.
struct PagedPeek {
    /// The entries ascend by seq, and none is settled.
    std::vector<QueuedMessage> entries;
    /// A read from the store began at this seq, and has ended if `is_done`.
    storage::Seq from = 0;
    bool is_done = false;
    /// Everything below this seq has been read.
    storage::Seq covered = 0;
    /// These messages below `covered` exist and cannot be read.
    std::vector<storage::Seq> unreadable;
    /// If this is not empty, the read has met a damaged table and has covered nothing.
    std::string damage;
};

struct LoadedPage {
    storage::PageId id;
    std::vector<MessagePtr> messages;
};
LoadedPage load(MessagePool& pool, const storage::Page& page);

/// What the store has of a queue's messages; see storage::ColdBatch.
struct LoadedBatch {
    struct Stored {
        storage::Seq seq = 0;
        storage::MessageHeader header;
        /// corrupt or unsupported where the octets make no sense.
        Result<MessagePtr> message;
        /// It is set if the error is that of malformed properties. See decode_malformed_message().
        MessagePtr malformed = {};
    };
    storage::QueueUid queue;
    std::vector<Stored> messages;
    storage::Seq covered = 0;
    /// As it was asked for.
    storage::Seq from = 0;
    std::string damage = {};
    /// The messages have their offsets as headers, so only a stream's readers may use them.
    bool is_replay = false;
    storage::ReadPurpose purpose = {};
};
LoadedBatch load(MessagePool& pool, const storage::ColdBatch& batch);

}  // namespace lvt::broker
