// MessageSettings holds the attributes of a queue that sends and receives need. The cache spares
// each request the parsing of the queue's notes.
#pragma once

#include "broker/sqs/queues/queue_notes.h"

#include <map>
#include <optional>

namespace lvt::sqs {

struct MessageSettings {
    explicit MessageSettings(const QueueNotes& notes);

    std::int64_t visibility_s;
    std::int64_t wait_s;
    std::int64_t delay_s;
    std::int64_t retention_s;
    std::int64_t message_bytes_max;
    /// These two apply to FIFO queues only.
    bool deduplicates_by_content;
    bool deduplicates_by_group;
    /// It is empty unless the queue has a valid RedrivePolicy.
    std::optional<Redrive> redrive;
};

/// The key is the stored form of the notes, so an entry cannot become stale.
class MessageSettingsCache {
public:
    /// The cache is emptied when its keys exceed this size.
    static constexpr std::size_t kBytesMax = 1024 * 1024;

    /// `stored` is the result of stored_notes().
    MessageSettings get(ByteView stored);
    std::size_t size() const { return settings_.size(); }

private:
    std::map<Bytes, MessageSettings, std::less<>> settings_;
    std::size_t bytes_ = 0;
};

}  // namespace lvt::sqs
