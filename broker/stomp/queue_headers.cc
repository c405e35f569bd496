#include "broker/stomp/queue_headers.h"

#include "broker/core/message/reply_to.h"
#include "broker/stomp/message_headers.h"
#include "protocol/base/base64.h"
#include "protocol/base/parse_number.h"
#include "protocol/base/split.h"
#include "protocol/base/text.h"

#include <openssl/evp.h>

#include <array>

namespace lvt::broker::stomp {
namespace {

constexpr ShortView kNumberArguments[] = {
    "x-expires",
    "x-max-length",
    "x-max-length-bytes",
    "x-max-priority",
    "x-message-ttl",
    "x-stream-filter-size-bytes",
    "x-stream-initial-offset",
    "x-stream-max-segment-size-bytes"};
constexpr ShortView kStringArguments[] = {
    "x-dead-letter-exchange", "x-dead-letter-routing-key", "x-max-age", "x-queue-type"};

Checked<void> add_number(amqp::Table& table, const Frame& frame, ShortView name) {
    const std::optional<ByteView> text = frame.find(name);
    if (!text) return {};
    const auto number = parse_number<std::int64_t>(trimmed(*text));
    if (!number) return unusable_header(name, "a number");
    table.add_long(name, *number);
    return {};
}

Checked<void> add_stream_offset(amqp::Table& table, ByteView text) {
    constexpr ShortView kName = "x-stream-offset";
    const std::size_t equals = text.find('=');
    const ByteView word = text.substr(0, equals);
    const auto number = parse_number<std::int64_t>(text.substr(equals + 1));
    if (text == "first" || text == "last" || text == "next")
        table.add_string(kName, text);
    else if (word == "offset" && number)
        table.add_long(kName, *number);
    else if (word == "timestamp" && number && *number >= 0)
        table.add_timestamp(kName, static_cast<std::uint64_t>(*number));
    else
        return unusable_header(kName, "first, last, next, offset=N or timestamp=N");
    return {};
}

/// Appends a string in Erlang's external term format.
void append_term(Bytes& out, ByteView text) {
    constexpr char kEmptyList = 106;
    constexpr char kString = 107;
    out += text.empty() ? kEmptyList : kString;
    if (text.empty()) return;
    out += static_cast<char>(text.size() >> 8);
    out += static_cast<char>(text.size());
    out += text;
}

}  // namespace

bool asks_for_durability(const Frame& frame) {
    return frame.flag("durable") == true || frame.flag("persistent") == true;
}

Checked<Bytes> subscription_queue(const Frame& frame, ByteView key, Random& random) {
    if (const std::optional<ByteView> name = frame.find("x-queue-name")) {
        if (name->empty() || !is_valid_name(*name))
            return unusable_header("x-queue-name", "UTF-8 of 1 to 255 bytes");
        return Bytes(*name);
    }
    const Bytes prefix = "stomp-subscription-";
    if (!asks_for_durability(frame)) return prefix + random.name();
    Bytes pair = "\x83\x68\x02";  // These bytes start a tuple of two terms.
    append_term(pair, key);
    append_term(pair, frame.find("id").value_or(""));
    std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
    unsigned size = 0;
    if (EVP_Digest(pair.data(), pair.size(), digest.data(), &size, EVP_md5(), nullptr) != 1)
        return unusable_header("x-queue-name", "given, because MD5 is unavailable");
    return prefix + base64url_encoded(Bytes(digest.begin(), digest.begin() + size));
}

Checked<amqp::QueueDeclare> declaration_of(
    const Frame& frame, Destination::Kind kind, Bytes queue) {
    using Kind = Destination::Kind;
    // The core removes these characters from a name, so the destination would miss its queue.
    if (queue.find_first_of("\r\n") != Bytes::npos)
        return Problem{"Invalid destination", "The name of a queue may not have a line break.\n"};
    amqp::QueueDeclare declare;
    declare.queue = std::move(queue);
    // On a SEND, `persistent` describes the message.
    const auto persistent = frame.command == "SEND" ? std::nullopt : frame.flag("persistent");
    declare.durable = frame.flag("durable").value_or(persistent.value_or(kind == Kind::queue));
    const bool is_transient_queue = kind == Kind::queue && !declare.durable;
    declare.exclusive =
        frame.flag("exclusive").value_or(kind == Kind::exchange || is_transient_queue);
    declare.auto_delete =
        frame.flag("auto-delete").value_or(kind != Kind::queue || is_transient_queue);
    for (const ShortView name : kNumberArguments)
        if (const auto added = add_number(declare.arguments, frame, name); added.has_error())
            return added.error();
    for (const ShortView name : kStringArguments) {
        const std::optional<ByteView> value = frame.find(name);
        if (!value) continue;
        if (!is_valid_name(*value)) return unusable_header(name, "UTF-8 of at most 255 bytes");
        declare.arguments.add_string(name, trimmed(*value));
    }
    return declare;
}

Checked<amqp::Table> consumer_arguments(const Frame& frame) {
    amqp::Table table;
    if (const auto added = add_number(table, frame, "x-priority"); added.has_error())
        return added.error();
    if (const std::optional<ByteView> offset = frame.find("x-stream-offset"))
        if (const auto added = add_stream_offset(table, *offset); added.has_error())
            return added.error();
    if (const std::optional<ByteView> filter = frame.find("x-stream-filter")) {
        Bytes values;
        for (const ByteView one : split(*filter, ',')) amqp::append_value(values, {'S', one});
        table.add_value("x-stream-filter", {'A', values});
    }
    if (const std::optional<bool> flag = frame.flag("x-stream-match-unfiltered"))
        table.add_bool("x-stream-match-unfiltered", *flag);
    return table;
}

bool declaration_creates(ByteView queue) { return !queue.starts_with(kReplyTo); }

}  // namespace lvt::broker::stomp
