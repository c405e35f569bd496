// StreamCursor: where a stream's consumer continues after an interruption.
#pragma once

#include "broker/client/values.h"
#include "broker/core/message/message.h"
#include "protocol/base/clock.h"

#include <set>

namespace lvt::api {

inline constexpr const char* kOffsetArgument = "x-stream-offset";

class StreamCursor {
public:
    StreamCursor(leveret::Value start, Time now);

    /// Returns the value of x-stream-offset for the next basic.consume.
    leveret::Value position() const;
    /// The broker has accepted a consumer.
    void on_started() { has_started_ = is_before_first_ = true; }
    bool starts_at_end() const { return start_ == leveret::Value("next"); }
    /// The stream had this many messages before the first consumer, so lower offsets are old.
    void set_length(std::uint64_t messages) { next_ = messages; }

    /// Returns false if the program is not to get this message, since it is settled or too old.
    [[nodiscard]] bool accept(std::uint64_t offset);
    bool is_newest(std::uint64_t offset) const { return offset + 1 == next_; }
    void on_settled(std::uint64_t offset) { unsettled_.erase(offset); }

    /// A stream has no ID in AMQP, and a restore gives its later offsets to new messages. So one
    /// message, the landmark, tells whether the offsets up to it still mean the same.
    std::optional<std::uint64_t> landmark() const {
        return landmark_ ? std::optional(landmark_->offset) : std::nullopt;
    }
    void set_landmark(std::uint64_t offset, const broker::Message& message);
    /// Starts anew if this message contradicts the landmark. It must be the first one from the
    /// landmark's offset on, or be at the end of the stream that the landmark was taken from.
    void check_landmark(std::uint64_t offset, const broker::Message& message);
    /// The stream may have been deleted, and the offsets of a successor would start anew.
    void on_deleted();

private:
    struct Landmark {
        std::uint64_t offset = 0;
        std::size_t hash = 0;
    };

    leveret::Value start_;
    /// All that has arrived since the cursor was created has at least this timestamp.
    const leveret::Timestamp created_;
    bool has_started_ = false;
    bool has_delivered_ = false;
    /// The current consumer has had no delivery.
    bool is_before_first_ = false;
    /// Lower offsets are skipped unless they are unsettled.
    std::uint64_t next_ = 0;
    std::set<std::uint64_t> unsettled_;
    std::optional<Landmark> landmark_;
};

/// Returns the header x-stream-offset.
[[nodiscard]] std::optional<std::uint64_t> offset_of(const broker::Message& message);

}  // namespace lvt::api
