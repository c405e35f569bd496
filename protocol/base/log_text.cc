#include "protocol/base/log_text.h"

#include "protocol/base/utf8.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <utility>

namespace lvt {
namespace {

/// These are the line and paragraph separators and the bidirectional controls, in UTF-8.
constexpr std::pair<std::string_view, const char*> kHidden[] = {
    {"\xe2\x80\x8e", "\\u200e"},
    {"\xe2\x80\x8f", "\\u200f"},
    {"\xe2\x80\xa8", "\\u2028"},
    {"\xe2\x80\xa9", "\\u2029"},
    {"\xe2\x80\xaa", "\\u202a"},
    {"\xe2\x80\xab", "\\u202b"},
    {"\xe2\x80\xac", "\\u202c"},
    {"\xe2\x80\xad", "\\u202d"},
    {"\xe2\x80\xae", "\\u202e"},
    {"\xe2\x81\xa6", "\\u2066"},
    {"\xe2\x81\xa7", "\\u2067"},
    {"\xe2\x81\xa8", "\\u2068"},
    {"\xe2\x81\xa9", "\\u2069"},
};

/// Returns the escape for a multibyte character, or null if kHidden does not list it.
const char* name_of_hidden(std::string_view character) {
    for (const auto& [hidden, name] : kHidden)
        if (hidden == character) return name;
    return nullptr;
}

/// The characters U+0080 to U+009F also control terminals.
bool is_late_control(std::string_view character) {
    return character.size() == 2 && character[0] == '\xc2' &&
           static_cast<unsigned char>(character[1]) < 0xa0;
}

void append_escaped_byte(std::string& out, char byte) {
    if (byte == '\n')
        out += "\\n";
    else if (byte == '\r')
        out += "\\r";
    else if (byte == '\t')
        out += "\\t";
    else
        fmt::format_to(std::back_inserter(out), "\\x{:02x}", static_cast<unsigned char>(byte));
}

/// Returns the size of the first character, and whether it needs no escape.
std::pair<std::size_t, bool> first_of(std::string_view text) {
    const char first = text.front();
    if (first >= ' ' && first < '\x7f') return {1, true};
    const std::size_t size = unicode_sequence_size(text);
    if (size < 2) return {1, false};
    const std::string_view character = text.substr(0, size);
    return {size, !is_late_control(character) && !name_of_hidden(character)};
}

/// Returns the length of the printable ASCII prefix, which is usually the whole text.
std::size_t plain_size(std::string_view text) {
    const auto end =
        std::ranges::find_if_not(text, [](char one) { return one >= ' ' && one < '\x7f'; });
    return static_cast<std::size_t>(end - text.begin());
}

}  // namespace

bool is_log_text(std::string_view text, std::size_t bytes_max) {
    if (text.size() > bytes_max) return false;
    text.remove_prefix(plain_size(text));
    while (!text.empty()) {
        const auto [size, fine] = first_of(text);
        if (!fine) return false;
        text.remove_prefix(size);
    }
    return true;
}

std::string log_text(std::string_view text, std::size_t bytes_max) {
    std::string out(text.substr(0, std::min(plain_size(text), bytes_max)));
    text.remove_prefix(out.size());
    while (!text.empty()) {
        if (out.size() >= bytes_max) return out + "...";
        const auto [size, fine] = first_of(text);
        const std::string_view character = text.substr(0, size);
        text.remove_prefix(size);
        if (fine)
            out += character;
        else if (const char* const name = name_of_hidden(character))
            out += name;
        else
            for (const char byte : character) append_escaped_byte(out, byte);
    }
    return out;
}

}  // namespace lvt
