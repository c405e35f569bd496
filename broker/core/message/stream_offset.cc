#include "broker/core/message/stream_offset.h"

#include "broker/core/message/message_copy.h"
#include "protocol/amqp/properties.h"
#include "protocol/amqp/table.h"

#include <boost/container/small_vector.hpp>

#include <algorithm>

namespace lvt::broker {

namespace {

/// The offset's entry in a table consists of these bytes and a u64.
constexpr ByteView kOffsetEntry = "\x0fx-stream-offsetl";
constexpr std::size_t kOffsetEntryBytes = kOffsetEntry.size() + sizeof(std::uint64_t);

/// Returns where the headers begin in the properties, or would begin.
std::size_t headers_position(const amqp::Properties& properties) {
    std::size_t at = sizeof(std::uint16_t);
    for (const auto flag : {amqp::property::kContentType, amqp::property::kContentEncoding})
        if (properties.has(flag)) at += 1 + static_cast<std::uint8_t>(properties.bytes()[at]);
    return at;
}

}  // namespace

MessagePtr with_stream_offset(MessagePool& pool, const Message& message, std::uint64_t offset) {
    MessagePtr copy =
        with_stream_offset(pool, parts_of(message), message.body(), message.hides_bcc(), offset);
    copy.mutable_get()->set_published_at_ms(message.published_at_ms());
    return copy;
}

MessagePtr with_stream_offset(
    MessagePool& pool, MessageParts parts, ByteView body, bool hides_bcc, std::uint64_t offset) {
    const amqp::Properties properties(parts.properties);
    const ByteView before = properties.bytes().substr(0, headers_position(properties));
    ByteView after = properties.bytes().substr(before.size());
    ByteView headers;
    if (properties.has(amqp::property::kHeaders)) {
        headers = after.substr(sizeof(std::uint32_t), load_big_endian<std::uint32_t>(after.data()));
        after.remove_prefix(sizeof(std::uint32_t) + headers.size());
    }
    amqp::Table visible;
    if (hides_bcc || headers.find(kStreamOffset) != ByteView::npos) {
        for (const auto& [name, value] : amqp::TableView(headers)) {
            const bool is_dropped = name == kStreamOffset || (hides_bcc && is_hidden_header(name));
            if (!is_dropped) visible.add_value(name, value);
        }
        headers = visible.bytes();
    }
    const std::size_t table_bytes = headers.size() + kOffsetEntryBytes;
    boost::container::small_vector<char, 512> out(
        before.size() + sizeof(std::uint32_t) + table_bytes + after.size(),
        boost::container::default_init);
    char* to = std::ranges::copy(before, out.data()).out;
    store_big_endian(
        out.data(), static_cast<std::uint16_t>(properties.flags() | amqp::property::kHeaders));
    store_big_endian(to, static_cast<std::uint32_t>(table_bytes));
    to = std::ranges::copy(headers, to + sizeof(std::uint32_t)).out;
    to = std::ranges::copy(kOffsetEntry, to).out;
    store_big_endian(to, offset);
    std::ranges::copy(after, to + sizeof offset);
    parts.properties = {out.data(), out.size()};
    parts.body_size = body.size();
    return MessageBuilder::build(pool, parts, body);
}

std::optional<std::uint64_t> stream_offset_of(const Message& message) {
    const ByteView headers = amqp::Properties(message.properties()).headers().value_or(ByteView());
    if (headers.size() < kOffsetEntryBytes) return std::nullopt;
    const ByteView last = headers.substr(headers.size() - kOffsetEntryBytes);
    if (!last.starts_with(kOffsetEntry)) return std::nullopt;
    return load_big_endian<std::uint64_t>(last.data() + kOffsetEntry.size());
}

std::optional<ByteView> filter_value_of(const Message& message) {
    const auto headers = amqp::Properties(message.properties()).headers();
    const auto value =
        headers ? amqp::TableView(*headers).find("x-stream-filter-value") : std::nullopt;
    return value ? value->string() : std::nullopt;
}

}  // namespace lvt::broker
