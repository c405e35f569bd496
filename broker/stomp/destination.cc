#include "broker/stomp/destination.h"

#include "protocol/base/short_view.h"
#include "protocol/base/utf8.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker::stomp {
namespace {

using Kind = Destination::Kind;

struct Prefix {
    ByteView text;
    /// Errors name the prefix like this.
    ByteView type;
    Kind kind;
};

constexpr ByteView kReplyQueue = "/reply-queue";
constexpr Prefix kPrefixes[] = {
    {"/exchange", "exchange", Kind::exchange},
    {"/topic", "topic", Kind::topic},
    {"/queue", "queue", Kind::queue},
    {"/amq/queue", "amqqueue", Kind::existing_queue},
    {kReplyQueue, "reply_queue", Kind::existing_queue},
};

Bytes with_slashes(ByteView name) {
    Bytes out(name);
    for (std::size_t at = out.find("%2F"); at != Bytes::npos; at = out.find("%2F", at + 1))
        out.replace(at, 3, 1, '/');
    return out;
}

void append_name(Bytes& out, ByteView name) {
    out += '/';
    for (const char one : name) {
        const auto byte = static_cast<std::uint8_t>(one);
        if (one == '/' || one == '%' || byte < ' ' || byte > 0x7f)
            out += fmt::format("%{:02X}", byte);
        else
            out += one;
    }
}

Problem invalid_destination(Bytes detail) { return {"Invalid destination", std::move(detail)}; }

/// `rest` follows the prefix, and is empty or starts with a slash.
Checked<Destination> parse_below(const Prefix& prefix, ByteView rest, ByteView topic_exchange) {
    const ByteView names = rest.substr(rest.empty() ? 0 : 1);
    // The names of reply queues come from AMQP clients, and may contain slashes.
    if (prefix.text == kReplyQueue && !names.empty())
        return Destination{prefix.kind, {}, with_slashes(names)};
    const ByteView first = names.substr(0, names.find('/'));
    if (first.empty() || std::ranges::count(names, '/') > (prefix.kind == Kind::exchange ? 1 : 0))
        return invalid_destination(
            fmt::format("'{}' is not a valid {} destination\n", rest, prefix.type));
    if (prefix.kind == Kind::exchange) {
        const ByteView key = names.substr(std::min(names.size(), first.size() + 1));
        return Destination{prefix.kind, with_slashes(first), with_slashes(key)};
    }
    return Destination{
        prefix.kind, Bytes(prefix.kind == Kind::topic ? topic_exchange : ""), with_slashes(first)};
}

Checked<Destination> parse_destination(ByteView text, ByteView command, ByteView topic_exchange) {
    if (text.empty()) return invalid_destination("Destination cannot be blank");
    if (text.find('/') == ByteView::npos) return Destination{Kind::queue, {}, with_slashes(text)};
    for (const Prefix& prefix : kPrefixes) {
        if (!text.starts_with(prefix.text)) continue;
        const ByteView rest = text.substr(prefix.text.size());
        if (rest.empty() || rest.front() == '/') return parse_below(prefix, rest, topic_exchange);
    }
    if (text.starts_with(kTempQueuePrefix))
        return invalid_destination(
            fmt::format("'{}' is not a valid destination for '{}'\n", text, command));
    return Problem{
        "Unknown destination",
        fmt::format(
            "'{}' is not a valid destination.\nValid destination types are: /temp-queue, "
            "/exchange, /topic, /queue, /amq/queue, /reply-queue/.\n",
            text)};
}

}  // namespace

Checked<Destination> destination_of(const Frame& frame, ByteView topic_exchange) {
    const std::optional<ByteView> text = frame.find("destination");
    if (!text)
        return Problem{
            "Missing destination",
            fmt::format("\"{}\" must include a 'destination' header\n", frame.command)};
    Checked<Destination> parsed = parse_destination(*text, frame.command, topic_exchange);
    if (parsed.has_value() && !(is_valid_name(parsed->exchange) && is_valid_name(parsed->key)))
        return invalid_destination("A name must be UTF-8 of at most 255 bytes.\n");
    return parsed;
}

Bytes format_destination(ByteView exchange, ByteView routing_key) {
    Bytes out = exchange.empty() ? "/queue" : "/topic";
    if (!exchange.empty() && exchange != "amq.topic") {
        out = "/exchange";
        append_name(out, exchange);
        if (routing_key.empty()) return out;
    }
    append_name(out, routing_key);
    return out;
}

Bytes format_reply_to(ByteView reply_to) {
    const bool is_destination = std::ranges::any_of(
        kPrefixes, [reply_to](const Prefix& prefix) { return reply_to.starts_with(prefix.text); });
    return is_destination ? Bytes(reply_to) : fmt::format("{}/{}", kReplyQueue, reply_to);
}

bool is_valid_name(ByteView name) { return name.size() <= ShortView::kBytesMax && is_utf8(name); }

}  // namespace lvt::broker::stomp
