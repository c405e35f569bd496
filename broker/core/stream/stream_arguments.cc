#include "broker/core/stream/stream_arguments.h"

#include "broker/core/matching/argument_text.h"
#include "broker/core/message/stream_offset.h"
#include "broker/core/topology/argument_rules.h"
#include "broker/core/topology/queue_arguments.h"
#include "broker/core/topology/virtual_host.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {

using amqp::FieldValue;
using storage::Seq;

namespace {

constexpr ByteView kTracking = "x-stream-automatic-offset-tracking";

/// Returns false if the value is no valid start.
bool read_start(
    StreamCursor& cursor, const Queue& queue, const FieldValue& value, std::uint64_t now_ms) {
    const StreamLog& log = *queue.stream;
    const auto start_before_end = [&](std::uint64_t count) {
        cursor.start = log.end() - std::min(count, log.end() - log.first());
    };
    const auto start_at_time = [&](std::uint64_t ms) {
        const std::vector<StreamSegment>& segments = log.record().segments();
        if (segments.empty() || segments.back().last_ms < ms) return;
        cursor.start = log.first();
        cursor.place.from_ms = ms;
    };
    const ByteView text = value.string().value_or("");
    if (const auto number = value.integer(); number && *number >= 0) {
        cursor.start = cursor.place.next = log.seq_at(static_cast<std::uint64_t>(*number));
    } else if (number) {
        start_before_end(0 - static_cast<std::uint64_t>(*number));
    } else if (value.tag == 'T') {
        // A time in the future stays there without an overflow.
        start_at_time(std::min(load_big_endian<std::uint64_t>(value.raw.data()), now_ms) * 1000);
    } else if (text == "first") {
        cursor.start = log.first();
    } else if (text == "last") {
        start_before_end(1);
    } else if (const auto age_ms = parse_age(text)) {
        start_at_time(now_ms - std::min(now_ms, *age_ms));
    } else {
        return text == "next";
    }
    return true;
}

/// As in RabbitMQ, a filter that is neither a string nor an array has no effect.
void read_filter(StreamCursor& cursor, const amqp::Table& arguments) {
    const auto filter = arguments.find("x-stream-filter");
    if (!filter || (!filter->string() && !filter->array())) return;
    std::vector<Bytes>& values = cursor.filter.emplace();
    const auto add = [&](const FieldValue& value) {
        if (const auto text = value.string()) values.emplace_back(*text);
    };
    add(*filter);
    amqp::ArrayView(filter->array().value_or("")).for_each(add);
    std::ranges::sort(values);
    const auto unfiltered = arguments.find("x-stream-match-unfiltered");
    cursor.matches_unfiltered = unfiltered && unfiltered->boolean().value_or(false);
}

/// Returns what is wrong with the request to remember the offset, or an empty string.
Bytes read_tracking(StreamCursor& cursor, const StreamLog& log, const amqp::BasicConsume& method) {
    const auto value = method.arguments.find(kTracking);
    if (!value || value->boolean() == false || value->string() == "false") return {};
    if (!value->boolean() && value->string() != "true") return "use true or false";
    if (method.consumer_tag.empty() || method.consumer_tag.starts_with("amq.ctag-"))
        return "the consumer needs a tag of its own, which names its offset";
    cursor.name = method.consumer_tag;
    const StreamRecord::Offsets& offsets = log.record().offsets();
    if (const auto known = offsets.find(cursor.name); known != offsets.end()) {
        cursor.start = known->second + 1;
        cursor.place = {cursor.start};
    } else if (offsets.size() >= kOffsetNamesMax) {
        return fmt::format("the stream remembers {} offsets already", kOffsetNamesMax);
    }
    return {};
}

}  // namespace

amqp::AmqpResult<std::shared_ptr<StreamCursor>> make_cursor(
    const Queue& queue, const amqp::BasicConsume& method, std::uint64_t now_ms) {
    const auto invalid = [&](ByteView argument, ByteView complaint) {
        return invalid_argument(argument, queue.entry.name, queue.entry.vhost->name(), complaint);
    };
    auto cursor = std::make_shared<StreamCursor>();
    cursor->queue = queue.uid;
    cursor->start = queue.stream->end();
    const auto start = method.arguments.find(kStreamOffset);
    if (start && !read_start(*cursor, queue, *start, now_ms)) {
        constexpr std::size_t kShownBytesMax = 32;
        return invalid(
            kStreamOffset,
            fmt::format(
                "{{invalid_stream_offset_arg,{{{},{}}}}}; use first, last, next, an integer, a "
                "timestamp, or an interval such as 1h",
                start->type_name(),
                erlang_term(*start).substr(0, kShownBytesMax)));
    }
    read_filter(*cursor, method.arguments);
    if (const Bytes wrong = read_tracking(*cursor, *queue.stream, method); !wrong.empty())
        return invalid(kTracking, wrong);
    if (cursor->place.next == 0)
        cursor->place.next = std::min(cursor->start, queue.committed_end());
    return cursor;
}

}  // namespace lvt::broker
