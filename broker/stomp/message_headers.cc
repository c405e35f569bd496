#include "broker/stomp/message_headers.h"

#include "broker/stomp/destination.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/parse_number.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker::stomp {
namespace {

using amqp::Properties;
namespace property = amqp::property;

struct PropertyHeader {
    ByteView name;
    std::uint16_t flag;
    /// It is null for a number.
    std::optional<ByteView> (Properties::*text)() const = nullptr;
};

/// A MESSAGE has them in this order.
constexpr PropertyHeader kPropertyHeaders[] = {
    {"app-id", property::kAppId, &Properties::app_id},
    {"user-id", property::kUserId, &Properties::user_id},
    {"type", property::kType, &Properties::type},
    {"timestamp", property::kTimestamp},
    {"amqp-message-id", property::kMessageId, &Properties::message_id},
    {"expiration", property::kExpiration, &Properties::expiration},
    {"reply-to", property::kReplyTo, &Properties::reply_to},
    {"correlation-id", property::kCorrelationId, &Properties::correlation_id},
    {"priority", property::kPriority},
    {"persistent", property::kDeliveryMode},
    {"content-encoding", property::kContentEncoding, &Properties::content_encoding},
    {"content-type", property::kContentType, &Properties::content_type},
};

constexpr ByteView kFrameHeaders[] = {
    "subscription", "destination", "message-id", "redelivered", "ack", "content-length"};

const PropertyHeader* find_property_header(ByteView name) {
    const auto* const found = std::ranges::find(kPropertyHeaders, name, &PropertyHeader::name);
    return found == std::end(kPropertyHeaders) ? nullptr : found;
}

Checked<void> set_property(
    amqp::PropertiesBuilder& builder, const PropertyHeader& header, ByteView value) {
    if (header.flag == property::kDeliveryMode) {
        if (value == "true" || value == "True") builder.set_delivery_mode(amqp::kPersistent);
    } else if (header.flag == property::kPriority) {
        const auto priority = parse_number<std::uint8_t>(trimmed(value));
        if (!priority) return unusable_header(header.name, "a number from 0 to 255");
        builder.set_priority(*priority);
    } else if (header.flag == property::kTimestamp) {
        const auto timestamp = parse_number<std::uint64_t>(trimmed(value));
        if (!timestamp) return unusable_header(header.name, "a number");
        builder.set_timestamp(*timestamp);
    } else {
        const std::optional<ShortView> text = ShortView::of(value);
        if (!text) return unusable_header(header.name, "at most 255 bytes");
        builder.set_text(header.flag, *text);
    }
    return {};
}

Bytes property_text(const Properties& properties, const PropertyHeader& header) {
    if (header.flag == property::kTimestamp)
        return fmt::to_string(properties.timestamp().value_or(0));
    if (header.flag == property::kPriority)
        return fmt::to_string(unsigned{properties.priority().value_or(0)});
    if (header.flag == property::kDeliveryMode) {
        const unsigned mode = properties.delivery_mode().value_or(0);
        return mode == amqp::kPersistent ? "true" : fmt::to_string(mode);
    }
    const ByteView text = (properties.*header.text)().value_or("");
    return header.flag == property::kReplyTo ? format_reply_to(text) : Bytes(text);
}

/// A NUL would end the frame for most clients.
void append_if_expressible(Bytes& out, ByteView name, ByteView value) {
    if (!name.empty() && name.find('\0') == ByteView::npos && value.find('\0') == ByteView::npos)
        append_header(out, name, value);
}

}  // namespace

Problem unusable_header(ByteView name, ByteView expected) {
    return {"Processing error", fmt::format("'{}' must be {}.\n", name, expected)};
}

Checked<Bytes> properties_of(const Frame& frame, ByteView reply_queue) {
    amqp::PropertiesBuilder builder;
    amqp::Table headers;
    for (const auto& [name, value] : frame.headers) {
        if (name == "destination") continue;
        if (const PropertyHeader* const header = find_property_header(name)) {
            const bool is_replaced = header->flag == property::kReplyTo && !reply_queue.empty();
            const auto set = set_property(builder, *header, is_replaced ? reply_queue : value);
            if (set.has_error()) return set.error();
        } else if (const std::optional<ShortView> key = ShortView::of(name)) {
            headers.add_string(*key, value);
        } else {
            return Problem{"Invalid header", "The name of a header has more than 255 bytes.\n"};
        }
    }
    if (!headers.empty()) builder.set_headers(headers);
    return builder.build();
}

void append_property_headers(Bytes& out, ByteView properties) {
    const Properties all(properties);
    for (const auto& [name, value] : amqp::TableView(all.headers().value_or(""))) {
        const PropertyHeader* const twin = find_property_header(name);
        if ((twin && all.has(twin->flag)) || std::ranges::count(kFrameHeaders, ByteView(name)) > 0)
            continue;
        if (value.tag == 'S')
            append_if_expressible(out, name, value.raw);
        else if (const std::optional<std::int64_t> number = value.integer())
            append_if_expressible(out, name, fmt::to_string(*number));
    }
    for (const PropertyHeader& header : kPropertyHeaders)
        if (all.has(header.flag))
            append_if_expressible(out, header.name, property_text(all, header));
}

}  // namespace lvt::broker::stomp
