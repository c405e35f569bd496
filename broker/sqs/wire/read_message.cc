#include "broker/sqs/wire/read_message.h"

#include "broker/sqs/wire/byte_scan.h"
#include "broker/sqs/wire/digest.h"
#include "broker/sqs/wire/fields.h"
#include "protocol/base/base64.h"
#include "protocol/base/parse_number.h"
#include "protocol/base/text.h"
#include "protocol/base/utf8.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>

namespace lvt::sqs {

namespace json = boost::json;

namespace {

constexpr std::size_t kAttributeNameMax = 256;
constexpr std::size_t kTypeMax = 256;
constexpr std::size_t kGroupIdMax = 128;

ApiError invalid_value(std::string message) {
    return {ErrorCode::invalid_parameter_value, std::move(message)};
}

ApiError invalid_name(ByteView value, const char* parameter) {
    return invalid_value(
        fmt::format(
            "Value {} for parameter {} is invalid. Reason: {} can only include alphanumeric and "
            "punctuation characters. 1 to 128 in length.",
            value,
            parameter,
            parameter));
}

bool is_attribute_name(ByteView name) {
    const auto has_prefix = [&](ByteView prefix) {
        return equal_ignoring_case(name.substr(0, prefix.size()), prefix);
    };
    return !name.empty() && name.size() <= kAttributeNameMax && !has_prefix("aws.") &&
           !has_prefix("amazon.") && !name.starts_with('.') && !name.ends_with('.') &&
           name.find("..") == ByteView::npos && is_message_text(name) &&
           std::all_of(name.begin(), name.end(), [](unsigned char c) {
               // Amazon accepts letters beyond ASCII. UTF-8 sequences that start with C2 or E2 are
               // mostly symbols and punctuation.
               const bool is_letter = c >= 0x80 && c != 0xC2 && c != 0xE2;
               return is_letter || std::isalnum(c) || c == '_' || c == '-' || c == '.';
           });
}

bool is_type(ByteView type) {
    const ByteView base = type.substr(0, type.find('.'));
    return type.size() <= kTypeMax && (base == "String" || base == "Number" || base == "Binary");
}

/// Requires is_number(text).
bool is_in_range(ByteView text) {
    if (text.starts_with('+')) text.remove_prefix(1);
    const auto number = parse_number<long double>(text);
    return number && *number >= -1e128L && *number <= 1e126L;
}

/// Returns whether the text is a decimal number, optionally with an exponent.
bool is_number(ByteView text) {
    const auto skip_digits = [&] {
        const std::size_t end = std::min(text.find_first_not_of("0123456789"), text.size());
        text.remove_prefix(end);
        return end;
    };
    const auto skip = [&](ByteView any_of) {
        const bool there = !text.empty() && any_of.find(text.front()) != ByteView::npos;
        if (there) text.remove_prefix(1);
        return there;
    };
    skip("+-");
    std::size_t digits = skip_digits();
    if (skip(".")) digits += skip_digits();
    if (digits == 0) return false;
    if (skip("eE")) {
        skip("+-");
        if (skip_digits() == 0) return false;
    }
    return text.empty();
}

ApiResult<MessageAttribute> read_attribute(ByteView name, const json::value& value) {
    const auto invalid = [&](const char* why) {
        return ApiError{
            ErrorCode::invalid_parameter_value,
            fmt::format("The message attribute '{}' {}.", name, why)};
    };
    if (!is_attribute_name(name)) return invalid("has an invalid name");
    if (!value.is_object()) return invalid("is no object");
    Fields fields(value.get_object());
    MessageAttribute out{Bytes(name), fields.text("DataType"), {}};
    if (out.type.empty()) return invalid("must contain a non-empty message attribute type");
    if (!is_type(out.type))
        return invalid(
            "has an invalid message attribute type, the set of supported type prefixes is Binary, "
            "Number, and String");
    if (out.is_binary()) {
        auto bytes = base64_decoded(fields.text("BinaryValue"));
        if (!bytes) return invalid("has a BinaryValue that is not base64");
        out.value = std::move(*bytes);
    } else {
        out.value = fields.text("StringValue");
    }
    if (fields.fault()) return *fields.fault();
    if (out.value.empty())
        return invalid_value(
            fmt::format(
                "Message (user) attribute '{}' must contain a non-empty value of type '{}'.",
                name,
                out.type.substr(0, out.type.find('.'))));
    if (!out.is_binary() && !is_message_text(out.value))
        return invalid("has characters that are not allowed");
    if (out.type.starts_with("Number") && !is_number(out.value))
        return invalid("has a value that is not a number");
    if (out.type.starts_with("Number") && !is_in_range(out.value))
        return invalid("has a value outside of the range from -10**128 to 10**126");
    return out;
}

ApiResult<std::vector<MessageAttribute>> read_attributes(const json::object* values) {
    std::vector<MessageAttribute> out;
    if (!values) return out;
    if (values->size() > kBatchMax)
        return invalid_value(
            fmt::format(
                "Number of message attributes [{}] exceeds the allowed maximum [{}].",
                values->size(),
                kBatchMax));
    for (const auto& [name, value] : *values) {
        auto one = read_attribute(name, value);
        if (one.has_error()) return one.error();
        out.push_back(std::move(*one));
    }
    std::sort(out.begin(), out.end(), [](const auto& a, const auto& b) { return a.name < b.name; });
    return out;
}

/// Checks the parameters that depend on whether the queue is a FIFO queue.
std::optional<ApiError> fault_for_kind(const SendEntry& entry, ByteView queue) {
    if (!is_fifo(queue)) {
        if (entry.deduplication_id.empty()) return std::nullopt;
        return not_of_this_kind(entry.deduplication_id, "MessageDeduplicationId");
    }
    if (entry.delay_s.value_or(0) != 0)
        return not_of_this_kind(std::to_string(*entry.delay_s), "DelaySeconds");
    if (entry.group_id.empty()) return missing_group_id();
    return std::nullopt;
}

std::optional<ApiError> fault_of(const SendEntry& entry, ByteView queue) {
    if (!is_message_text(entry.body))
        return ApiError{
            ErrorCode::invalid_message_contents,
            "Invalid characters found. Valid unicode characters are #x9 | #xA | #xD | #x20 to "
            "#xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF"};
    if (entry.bytes() > kMessageBytesMax)
        return invalid_value(
            fmt::format(
                "One or more parameters are invalid. Reason: Message must be shorter than {} "
                "bytes.",
                kMessageBytesMax));
    if (auto fault = fault_of_name(entry.group_id, "MessageGroupId")) return fault;
    if (auto fault = fault_of_name(entry.deduplication_id, "MessageDeduplicationId")) return fault;
    return fault_for_kind(entry, queue);
}

/// Returns the size of the first character, or 0 if XML does not permit it or it is not UTF-8.
inline std::size_t permitted_character_size(ByteView text) {
    const auto first = static_cast<unsigned char>(text.front());
    if (first < 0x80)
        return first >= 0x20 || first == '\t' || first == '\n' || first == '\r' ? 1 : 0;
    if (text.starts_with("\xEF\xBF\xBE") || text.starts_with("\xEF\xBF\xBF")) return 0;
    return unicode_sequence_size(text);
}

}  // namespace

std::optional<ApiError> fault_of_name(ByteView value, const char* parameter) {
    if (value.size() <= kGroupIdMax &&
        std::all_of(value.begin(), value.end(), [](unsigned char c) { return std::isgraph(c); }))
        return std::nullopt;
    return invalid_name(value, parameter);
}

ApiError missing_group_id() {
    return {ErrorCode::missing_parameter, "The request must contain the parameter MessageGroupId."};
}

ApiError not_of_this_kind(ByteView value, const char* parameter) {
    return invalid_value(
        fmt::format(
            "Value {} for parameter {} is invalid. Reason: The request include parameter that is "
            "not "
            "valid for this queue type.",
            value,
            parameter));
}

bool is_message_text(ByteView text) {
    if (all_bytes(text, [](unsigned char c) { return c >= 0x20 && c < 0x80; })) return true;
    while (!text.empty()) {
        const std::size_t size = permitted_character_size(text);
        if (size == 0) return false;
        text.remove_prefix(size);
    }
    return true;
}

Bytes as_message_text(Bytes text) {
    if (is_message_text(text)) return text;
    Bytes out;
    for (ByteView rest = text; !rest.empty();) {
        const std::size_t size = permitted_character_size(rest);
        if (size > 0)
            out += rest.substr(0, size);
        else
            out += fmt::format("%{:02X}", static_cast<unsigned char>(rest.front()));
        rest.remove_prefix(std::max<std::size_t>(size, 1));
    }
    return out;
}

ApiResult<SendEntry> read_message(const json::object& object, ByteView queue) {
    Fields fields(object);
    SendEntry out;
    out.id = fields.text("Id");
    out.body = fields.required_text("MessageBody");
    out.delay_s = fields.number("DelaySeconds", 0, kDelayMaxS);
    out.group_id = fields.text("MessageGroupId");
    out.deduplication_id = fields.text("MessageDeduplicationId");
    auto attributes = read_attributes(fields.object("MessageAttributes"));
    auto system = read_attributes(fields.object("MessageSystemAttributes"));
    if (fields.fault()) return *fields.fault();
    if (attributes.has_error()) return std::move(attributes).error();
    if (system.has_error()) return std::move(system).error();
    out.attributes = std::move(*attributes);
    for (const MessageAttribute& one : *system) {
        if (one.name != "AWSTraceHeader")
            return invalid_value(
                fmt::format("The message system attribute '{}' is not known.", one.name));
        out.trace_header = one.value;
    }
    if (auto fault = fault_of(out, queue)) return std::move(*fault);
    for (const char* const name : {"MessageGroupId", "MessageDeduplicationId"})
        if (fields.has(name) && fields.text(name).empty()) return invalid_name("", name);
    out.body_md5 = md5_of(out.body);
    out.attributes_md5 = md5_of(out.attributes);
    out.system_attributes_md5 = md5_of(*system);
    return out;
}

}  // namespace lvt::sqs
