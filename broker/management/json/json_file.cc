#include "broker/management/json/json_file.h"

#include "broker/core/api/nested_json.h"
#include "protocol/amqp/table.h"
#include "protocol/base/log_text.h"
#include "protocol/base/text_encoding.h"

#include <boost/json/object.hpp>
#include <boost/json/stream_parser.hpp>
#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

namespace json = boost::json;

constexpr std::string_view kBlanks = " \t\r\n";

bool is_end_of_value(char c) {
    return c == '"' || c == '}' || c == ']' || (c >= '0' && c <= '9') || c == 'e' || c == 'l';
}

bool is_begin_of_value(char c) {
    return c == '"' || c == '{' || c == '[' || c == '-' || (c >= '0' && c <= '9');
}

/// Guesses the mistake that a person has made at this position.
std::string cause_at(
    std::string_view text, std::size_t at, const boost::system::error_code& error) {
    if (at >= text.size()) return "the text ends in the middle";
    if (error != json::error::syntax) return error.message();
    const char found = text[at];
    if (static_cast<unsigned char>(found) >= 0x80) return "no UTF-8; save the file as UTF-8";
    if (found == '\'') return "unexpected '; strings need double quotes";
    const std::size_t before = at == 0 ? text.npos : text.find_last_not_of(kBlanks, at - 1);
    if (before != text.npos && is_end_of_value(text[before]) && is_begin_of_value(found))
        return "a comma is missing before this";
    return fmt::format("unexpected '{}'", log_text(text.substr(at, 1)));
}

Error fault_at(std::string_view text, std::size_t at, const boost::system::error_code& error) {
    const std::string_view before = text.substr(0, at);
    const std::size_t line_begin = before.rfind('\n') + 1;  // npos + 1 is 0
    return {
        ErrorKind::invalid,
        fmt::format(
            "not JSON: line {}, column {}: {}",
            std::ranges::count(before, '\n') + 1,
            at - line_begin + 1,
            cause_at(text, at, error))};
}

}  // namespace

Result<json::value> parse_json_file(std::string_view text, json::storage_ptr storage) {
    if (has_wide_characters(text)) return Error{ErrorKind::invalid, std::string(kNotUtf8)};
    text = without_byte_order_mark(text);
    if (text.find_first_not_of(kBlanks) == text.npos) return json::value(json::object());
    json::parse_options options;
    options.max_depth = 2 * amqp::kNestingMax;
    options.allow_comments = true;
    options.allow_trailing_commas = true;
    json::stream_parser parser(storage, options);
    parser.reset(std::move(storage));
    boost::system::error_code error;
    const std::size_t read = parser.write_some(text.data(), text.size(), error);
    if (!error && read < text.size()) error = json::error::extra_data;
    if (error) return fault_at(text, read, error);
    parser.finish(error);
    if (error) return fault_at(text, text.size(), error);
    json::value value = parser.release();
    if (has_infinite_number(value)) return Error{ErrorKind::invalid, "a number is too large"};
    return value;
}

}  // namespace lvt::broker
