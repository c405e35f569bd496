#include "broker/client/stream_cursor.h"

#include "protocol/amqp/properties.h"

#include <utility>

namespace lvt::api {

namespace {

/// The broker's clock may be this far behind the client's.
constexpr std::chrono::seconds kClockSkewMax{60};

leveret::Timestamp safely_before(Time time) {
    const auto seconds = std::chrono::floor<std::chrono::seconds>(time.wall) - kClockSkewMax;
    return {static_cast<std::uint64_t>(std::max<std::int64_t>(seconds.count(), 0))};
}

std::size_t hash_of(const broker::Message& message) {
    return std::hash<ByteView>()(message.head_and_body());
}

}  // namespace

StreamCursor::StreamCursor(leveret::Value start, Time now)
    : start_(std::move(start)), created_(safely_before(now)) {}

leveret::Value StreamCursor::position() const {
    if (has_delivered_) return unsettled_.empty() ? next_ : *unsettled_.begin();
    // A position that counts from the end would skip what has arrived in the meantime.
    const auto* const number = start_.get_if<std::int64_t>();
    const bool counts_from_end =
        starts_at_end() || start_ == leveret::Value("last") || (number && *number < 0);
    return has_started_ && counts_from_end ? leveret::Value(created_) : start_;
}

bool StreamCursor::accept(std::uint64_t offset) {
    // Retention has removed the unsettled messages before a consumer's first one.
    if (std::exchange(is_before_first_, false))
        unsettled_.erase(unsettled_.begin(), unsettled_.lower_bound(offset));
    if (offset < next_) return unsettled_.contains(offset);
    has_delivered_ = true;
    next_ = offset + 1;
    unsettled_.insert(offset);
    return true;
}

void StreamCursor::set_landmark(std::uint64_t offset, const broker::Message& message) {
    landmark_ = {offset, hash_of(message)};
}

void StreamCursor::check_landmark(std::uint64_t offset, const broker::Message& message) {
    // A higher offset means that retention has removed the landmark.
    if (landmark_ && offset <= landmark_->offset &&
        (offset != landmark_->offset || hash_of(message) != landmark_->hash))
        on_deleted();
}

void StreamCursor::on_deleted() {
    // The new start must skip nothing in a successor, and nothing unread in the same stream.
    const auto* const time = start_.get_if<leveret::Timestamp>();
    if (starts_at_end() || (time && time->seconds > created_.seconds))
        start_ = created_;
    else if (!time)
        start_ = "first";
    has_delivered_ = false;
    next_ = 0;
    unsettled_.clear();
    landmark_.reset();
}

std::optional<std::uint64_t> offset_of(const broker::Message& message) {
    const auto headers = amqp::Properties(message.properties()).headers();
    const auto field = amqp::TableView(headers.value_or("")).find(kOffsetArgument);
    const auto offset = field ? field->integer() : std::nullopt;
    if (!offset || *offset < 0) return std::nullopt;
    return static_cast<std::uint64_t>(*offset);
}

}  // namespace lvt::api
