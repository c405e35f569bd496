#include "broker/core/message/delay.h"

#include "broker/core/message/message_copy.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/byte_reader.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <cmath>
#include <limits>

namespace lvt::broker {

using amqp::FieldValue;
using amqp::Properties;
using amqp::TableView;

namespace {

constexpr ByteView kDelay = "x-delay";
/// The milliseconds that a message has waited in other delay queues. Consumers do not see it.
constexpr ByteView kElapsed = "x-delay-elapsed";
constexpr std::int64_t kDelayMax = 1000LL * 366 * 24 * 60 * 60 * 1000;

std::optional<double> floating_delay(const FieldValue& value) {
    const char* const raw = value.raw.data();
    switch (value.tag) {
        case 'd':
            return std::bit_cast<double>(load_big_endian<std::uint64_t>(raw));
        case 'f':
            return std::bit_cast<float>(load_big_endian<std::uint32_t>(raw));
        case 'D': {
            const auto unscaled =
                static_cast<std::int32_t>(load_big_endian<std::uint32_t>(raw + 1));
            return unscaled / std::pow(10.0, static_cast<std::uint8_t>(raw[0]));
        }
        default:
            return std::nullopt;
    }
}

/// Whole milliseconds, at most kDelayMax to either side; nothing where it is no number.
std::optional<std::int64_t> milliseconds(const FieldValue& value) {
    if (const auto integer = value.integer()) return std::clamp(*integer, -kDelayMax, kDelayMax);
    if (const auto number = floating_delay(value)) {
        if (std::isnan(*number)) return std::nullopt;
        constexpr auto kMax = static_cast<double>(kDelayMax);
        return static_cast<std::int64_t>(std::clamp(*number, -kMax, kMax));
    }
    const auto text = value.string();
    if (!text) return std::nullopt;
    std::int64_t out = 0;
    const char* const end = text->data() + text->size();
    const auto [stopped, error] = std::from_chars(text->data(), end, out);
    if (stopped != end || error != std::errc()) return std::nullopt;
    return std::clamp(out, -kDelayMax, kDelayMax);
}

void add_negated(amqp::Table& headers, const FieldValue& value, std::int64_t delay) {
    constexpr std::int64_t kIntMax = std::numeric_limits<std::int32_t>::max();
    const bool wide = value.integer() ? value.tag != 'I' : delay > kIntMax;
    if (wide)
        headers.add_long(kDelay, -delay);
    else
        headers.add_int(kDelay, static_cast<std::int32_t>(-delay));
}

std::uint64_t time_header(const Message& message, ByteView name) {
    const auto headers = Properties(message.properties()).headers();
    if (!headers) return 0;
    const auto value = TableView(*headers).find(name);
    const std::int64_t time = value ? milliseconds(*value).value_or(0) : 0;
    return static_cast<std::uint64_t>(std::max<std::int64_t>(time, 0));
}

}  // namespace

std::uint64_t delay_of(const Message& message) { return time_header(message, kDelay); }

bool was_delayed(const Message& message) {
    const TableView headers(Properties(message.properties()).headers().value_or(ByteView()));
    const auto value = headers.find(kDelay);
    return value && milliseconds(*value).value_or(0) < 0;
}

std::uint64_t due_at_ms(const Message& message) {
    const std::uint64_t delay = delay_of(message);
    return message.published_at_ms() + delay - std::min(delay, time_header(message, kElapsed));
}

MessagePtr with_elapsed_delay(MessagePool& pool, const Message& message, std::uint64_t now_ms) {
    const Properties before(message.properties());
    amqp::Table headers;
    for (const auto& [name, value] : TableView(before.headers().value_or(ByteView())))
        if (name != kElapsed) headers.add_value(name, value);
    const std::uint64_t waited = now_ms - std::min(now_ms, message.published_at_ms());
    headers.add_long(kElapsed, static_cast<std::int64_t>(time_header(message, kElapsed) + waited));
    amqp::PropertiesBuilder changed(before);
    changed.set_headers(headers);
    MessagePtr copy = with_properties(pool, message, changed.build());
    if (message.hides_bcc()) copy.mutable_get()->hide_bcc();
    return copy;
}

MessagePtr after_delay(MessagePool& pool, const Message& message) {
    const Properties before(message.properties());
    amqp::Table headers;
    if (const auto old = before.headers()) {
        for (const auto& [name, value] : TableView(*old)) {
            const auto delay = name == kDelay ? milliseconds(value) : std::nullopt;
            if (delay)
                add_negated(headers, value, *delay);
            else if (name != kElapsed)
                headers.add_value(name, value);
        }
    }
    amqp::PropertiesBuilder changed(before);
    changed.set_headers(headers);
    const Bytes properties = changed.build();
    const MessageParts parts{
        message.exchange(),
        message.routing_key(),
        properties,
        message.body().size(),
        message.priority(),
        // The exchange kept it whatever it says; where it goes, that counts again.
        before.delivery_mode() == amqp::kPersistent,
        message.expiration_ms(),
        message.provenance() == Provenance::published ? Provenance::delayed : message.provenance()};
    MessagePtr copy = MessageBuilder::build(pool, parts, message.body());
    if (message.hides_bcc()) copy.mutable_get()->hide_bcc();
    return copy;
}

}  // namespace lvt::broker
