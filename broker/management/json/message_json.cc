#include "broker/management/json/message_json.h"

#include "broker/management/json/json_values.h"
#include "broker/management/json/table_json.h"
#include "protocol/amqp/properties.h"
#include "protocol/base/base64.h"
#include "protocol/base/parse_number.h"
#include "protocol/base/utf8.h"

#include <boost/json/array.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

namespace lvt::broker {

namespace json = boost::json;

namespace {

constexpr std::pair<std::string_view, std::uint16_t> kTexts[] = {
    {"content_type", amqp::property::kContentType},
    {"content_encoding", amqp::property::kContentEncoding},
    {"correlation_id", amqp::property::kCorrelationId},
    {"reply_to", amqp::property::kReplyTo},
    {"expiration", amqp::property::kExpiration},
    {"message_id", amqp::property::kMessageId},
    {"type", amqp::property::kType},
    {"user_id", amqp::property::kUserId},
    {"app_id", amqp::property::kAppId},
    {"cluster_id", amqp::property::kClusterId},
};

std::optional<ByteView> text_of(const amqp::Properties& all, std::uint16_t flag) {
    switch (flag) {
        case amqp::property::kContentType:
            return all.content_type();
        case amqp::property::kContentEncoding:
            return all.content_encoding();
        case amqp::property::kCorrelationId:
            return all.correlation_id();
        case amqp::property::kReplyTo:
            return all.reply_to();
        case amqp::property::kExpiration:
            return all.expiration();
        case amqp::property::kMessageId:
            return all.message_id();
        case amqp::property::kType:
            return all.type();
        case amqp::property::kUserId:
            return all.user_id();
        case amqp::property::kAppId:
            return all.app_id();
        default:
            return all.cluster_id();
    }
}

/// Base64 turns each three octets of it into four.
constexpr std::size_t kSliceBytes = 3 * 16 * 1024;

/// Of a text that was cut: its last character goes where a part of it is missing.
ByteView without_part_of_character(ByteView text) {
    constexpr std::size_t kPartMax = 3;
    for (std::size_t size = 1; size <= std::min(kPartMax, text.size()); ++size) {
        const auto first = static_cast<unsigned char>(text[text.size() - size]);
        if ((first & 0xc0) == 0x80) continue;
        const std::size_t whole = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : first >= 0xc0 ? 2 : 1;
        return text.substr(0, text.size() - (size < whole ? size : 0));
    }
    return text;
}

std::optional<std::uint64_t> octet_count_of(const json::value& value) {
    if (value.is_string()) return parse_number<std::uint64_t>(value.get_string());
    boost::system::error_code error;
    const auto number = value.to_number<std::uint64_t>(error);
    if (error) return std::nullopt;
    return number;
}

Error wrong(std::string_view name) {
    return {ErrorKind::invalid, fmt::format("property '{}' is not of its type", name)};
}

}  // namespace

json::value json_of_properties(const amqp::Properties& all) {
    json::object out;
    for (const auto& [name, flag] : kTexts)
        if (const auto text = text_of(all, flag)) out[name] = json_text(*text);
    if (const auto headers = all.headers()) out["headers"] = json_of(amqp::TableView(*headers));
    if (const auto mode = all.delivery_mode()) out["delivery_mode"] = *mode;
    if (const auto priority = all.priority()) out["priority"] = *priority;
    if (const auto timestamp = all.timestamp()) out["timestamp"] = *timestamp;
    if (out.empty()) return json::array();
    return out;
}

std::string MessageListText::next_part() {
    std::string out;
    if (ended_) return out;
    if (!std::exchange(begun_, true)) out = "[";
    while (out.size() < kPartBytes && (in_payload_ || at_ < got_.size()))
        in_payload_ ? go_on(out) : begin_message(out);
    ended_ = !in_payload_ && at_ == got_.size();
    if (ended_) out += ']';
    return out;
}

void MessageListText::begin_message(std::string& out) {
    const GotMessage& got = got_[at_];
    const Message& message = *got.message;
    json::object head{
        {"payload_bytes", message.body().size()},
        {"redelivered", got.redelivered},
        {"exchange", json_text(message.exchange())},
        {"routing_key", json_text(message.routing_key())},
        {"properties", json_of_properties(amqp::Properties(message.properties()))}};
    if (more_)
        more_(at_, head);
    else
        head["message_count"] = got.message_count;
    left_ = message.body().substr(0, form_.payload_max);
    const bool is_cut = left_.size() < head.at("payload_bytes").to_number<std::uint64_t>();
    const ByteView text = is_cut ? without_part_of_character(left_) : left_;
    // What JSON cannot hold goes as base64.
    as_text_ = !form_.base64 && is_unicode(text);
    if (as_text_) left_ = text;
    if (at_ > 0) out += ',';
    out += json::serialize(head);
    out.back() = ',';
    out += R"("payload":")";
    in_payload_ = true;
}

void MessageListText::go_on(std::string& out) {
    const ByteView slice = left_.substr(0, kSliceBytes);
    left_.remove_prefix(slice.size());
    if (as_text_) {
        // Escapes are made octet by octet, wherever the slice ends.
        const std::string quoted = json::serialize(json::string(slice.data(), slice.size()));
        out.append(quoted, 1, quoted.size() - 2);
    } else {
        out += base64_encoded(slice);
    }
    if (!left_.empty()) return;
    out += as_text_ ? R"(","payload_encoding":"string"})" : R"(","payload_encoding":"base64"})";
    got_[at_++].message = MessagePtr();
    in_payload_ = false;
}

Result<Bytes> properties_of(const json::object& properties) {
    amqp::PropertiesBuilder builder;
    for (const auto& [name, flag] : kTexts) {
        const json::value* const value = properties.if_contains(name);
        if (!value || value->is_null()) continue;
        const auto number = value->is_string() ? std::nullopt : octet_count_of(*value);
        if (!value->is_string() && !number) return wrong(name);
        const Bytes text = number ? std::to_string(*number) : Bytes(value->get_string());
        const std::optional<ShortView> checked = ShortView::of(text);
        if (!checked) return wrong(name);
        builder.set_text(flag, *checked);
    }
    const auto number = [&](const char* name,
                            std::uint64_t max) -> Result<std::optional<std::uint64_t>> {
        const json::value* const value = properties.if_contains(name);
        if (!value || value->is_null()) return std::optional<std::uint64_t>();
        const auto number = octet_count_of(*value);
        if (!number || *number > max) return wrong(name);
        return number;
    };
    LVT_TRY_ASSIGN(const auto mode, number("delivery_mode", 255));
    if (mode) builder.set_delivery_mode(static_cast<std::uint8_t>(*mode));
    LVT_TRY_ASSIGN(const auto priority, number("priority", 255));
    if (priority) builder.set_priority(static_cast<std::uint8_t>(*priority));
    LVT_TRY_ASSIGN(const auto timestamp, number("timestamp", ~std::uint64_t{0}));
    if (timestamp) builder.set_timestamp(*timestamp);
    if (const json::value* const headers = properties.if_contains("headers");
        headers && !headers->is_null() && !headers->is_array()) {
        auto table = table_of(*headers);
        if (table.has_error()) return wrong("headers");
        builder.set_headers(*table);
    }
    return builder.build();
}

}  // namespace lvt::broker
