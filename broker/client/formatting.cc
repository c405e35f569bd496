// Implements the text of the public values.
#include "leveret/message.h"
#include "protocol/base/parse_number.h"

#include <fmt/format.h>

#include <array>

namespace leveret {

namespace {

std::string element_text(const Value& value) {
    const auto* const text = value.get_if<std::string>();
    return text ? fmt::format("{:?}", *text) : value.to_string();
}

struct ValueText {
    std::string operator()(std::monostate) const { return "null"; }
    std::string operator()(const auto& plain) const { return fmt::format("{}", plain); }
    std::string operator()(Timestamp time) const { return std::to_string(time.seconds); }
    std::string operator()(Decimal number) const {
        std::string digits =
            fmt::format("{:0{}}", std::abs(std::int64_t{number.digits}), number.scale + 1);
        if (number.scale > 0) digits.insert(digits.size() - number.scale, ".");
        return number.digits < 0 ? '-' + digits : digits;
    }
    std::string operator()(const Array& array) const {
        std::string text;
        for (const Value& one : array) text += (text.empty() ? "" : ", ") + element_text(one);
        return '[' + text + ']';
    }
    std::string operator()(const Table& table) const {
        std::string text;
        for (const auto& [name, value] : table)
            text += fmt::format("{}{:?}: {}", text.empty() ? "" : ", ", name, element_text(value));
        return '{' + text + '}';
    }
};

}  // namespace

std::string Value::to_string() const { return std::visit(ValueText(), content_); }

std::optional<std::chrono::milliseconds> Expiration::duration() const {
    return lvt::parse_number<std::int64_t>(*this).transform(
        [](std::int64_t count) { return std::chrono::milliseconds(count); });
}

std::string_view detail::name_of(ErrorCode code) {
    static constexpr std::array kNames{
        "other",
        "invalid",
        "not_found",
        "access_refused",
        "unroutable",
        "nacked",
        "timeout",
        "disconnected",
        "closed",
        "cancelled"};
    static_assert(kNames.size() == std::to_underlying(ErrorCode::cancelled) + 1);
    return kNames.at(std::to_underlying(code));
}

}  // namespace leveret
