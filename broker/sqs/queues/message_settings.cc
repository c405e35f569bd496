#include "broker/sqs/queues/message_settings.h"

#include <utility>

namespace lvt::sqs {

MessageSettings::MessageSettings(const QueueNotes& notes)
    : visibility_s(notes.number("VisibilityTimeout")),
      wait_s(notes.number("ReceiveMessageWaitTimeSeconds")),
      delay_s(notes.number("DelaySeconds")),
      retention_s(notes.number("MessageRetentionPeriod")),
      message_bytes_max(notes.number("MaximumMessageSize")),
      deduplicates_by_content(notes.flag("ContentBasedDeduplication")),
      deduplicates_by_group(notes.text("DeduplicationScope") == "messageGroup") {
    if (auto policy = read_redrive(notes.text("RedrivePolicy"))) redrive = std::move(*policy);
}

MessageSettings MessageSettingsCache::get(ByteView stored) {
    if (const auto found = settings_.find(stored); found != settings_.end()) return found->second;
    if (bytes_ > kBytesMax) *this = {};
    bytes_ += stored.size();
    return settings_.emplace(stored, read_notes(stored).value_or(QueueNotes())).first->second;
}

}  // namespace lvt::sqs
