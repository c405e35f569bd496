#include "broker/config/syntax/conf_file.h"

#include "protocol/base/text.h"
#include "protocol/base/text_encoding.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::broker {
namespace {

constexpr std::string_view kBlanks = " \t\r\f\v";

/// What pages on the web have in place of a blank.
constexpr std::string_view kNoBreakSpace = "\xc2\xa0";

std::string_view without_spaces(std::string_view text) {
    for (;;) {
        text = trimmed(text, kBlanks);
        const bool before = text.starts_with(kNoBreakSpace);
        const bool behind = !before && text.ends_with(kNoBreakSpace);
        if (!before && !behind) return text;
        if (before) text.remove_prefix(kNoBreakSpace.size());
        if (behind) text.remove_suffix(kNoBreakSpace.size());
    }
}

bool is_word_character(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
           c == '-';
}

/// Length of the key that `text` starts with; 0 if there is none.
std::size_t key_length(std::string_view text) {
    std::size_t at = 0;
    bool word_begun = false;
    while (at < text.size()) {
        if (text[at] == '\\' && at + 1 < text.size()) {
            at += 2;
            word_begun = true;
        } else if (is_word_character(text[at])) {
            ++at;
            word_begun = true;
        } else if (text[at] == '.' && word_begun) {
            ++at;
            word_begun = false;
        } else {
            break;
        }
    }
    return word_begun ? at : 0;
}

/// What stands behind the '='.
std::string_view value_of(std::string_view text) {
    text = without_spaces(text);
    if (!text.empty() && text.front() == '\'') {
        const std::size_t close = text.find('\'', 1);
        if (close != std::string_view::npos) {
            const std::string_view rest = without_spaces(text.substr(close + 1));
            if (rest.empty() || rest.front() == '#') return text.substr(1, close - 1);
        }
    }
    return without_spaces(text.substr(0, text.find('#')));
}

/// True if it is well-formed; empty and comment lines leave `out.key` empty.
bool parse_line(std::string_view text, ConfLine& out) {
    text = without_spaces(text);
    if (text.empty() || text.front() == '#') return true;
    const std::size_t length = key_length(text);
    const std::string_view rest = without_spaces(text.substr(length));
    if (length == 0 || rest.empty() || rest.front() != '=') return false;
    const std::string_view value = value_of(rest.substr(1));
    const std::string_view key = text.substr(0, length);
    // An empty prefix of OAuth 2 scopes is written as ''.
    const bool may_be_empty =
        key.ends_with(".scope_prefix") && without_spaces(rest.substr(1)).starts_with("''");
    if (value.empty() && !may_be_empty) return false;
    out.key = key;
    out.value = value;
    return true;
}

/// The word at a line's beginning: what follows it may be a password.
std::string shown(std::string_view line) {
    line = without_spaces(line);
    const std::size_t length = std::min<std::size_t>(key_length(line), 200);
    return std::string{line.substr(0, length)} + (length < line.size() ? "..." : "");
}

/// An LDAP query may stand on the lines between two marks of three quotes, as in RabbitMQ 4.1.
/// This joins such lines of `text`, except comments, as the value, and returns their number.
unsigned take_block(std::string_view& text, ConfLine& line) {
    constexpr std::string_view kMark = "'''";
    if (line.value != kMark || !line.key.starts_with("auth_ldap.queries.")) return 0;
    const std::size_t end = text.find(kMark);
    if (end == std::string_view::npos) return 0;
    const std::string_view block = text.substr(0, end);
    std::string joined;
    for (std::string_view rest = block; !rest.empty();) {
        const std::string_view one = rest.substr(0, rest.find('\n'));
        rest.remove_prefix(std::min(one.size() + 1, rest.size()));
        if (!trimmed(one).starts_with('%')) joined.append(trimmed(one)).append(" ");
    }
    if (trimmed(joined).empty()) return 0;
    line.value = trimmed(joined);
    text.remove_prefix(end + kMark.size());
    return static_cast<unsigned>(std::ranges::count(block, '\n'));
}

}  // namespace

Result<std::vector<ConfLine>> parse_conf(
    std::string_view text, std::string_view file, std::vector<std::string>& malformed) {
    if (text.size() > kConfBytesMax)
        return Error{
            ErrorKind::invalid, fmt::format("{}: larger than {} bytes", file, kConfBytesMax)};
    if (has_wide_characters(text))
        return Error{ErrorKind::invalid, fmt::format("{}: {}", file, kNotUtf8)};
    text = without_byte_order_mark(text);
    std::vector<ConfLine> lines;
    // Some editors of old end lines with a carriage return alone.
    const char line_end = text.find('\n') == std::string_view::npos ? '\r' : '\n';
    for (unsigned number = 1; !text.empty(); ++number) {
        const std::size_t end = std::min(text.find(line_end), text.size());
        ConfLine line{.line = number};
        if (!parse_line(text.substr(0, end), line))
            malformed.push_back(fmt::format(
                "{}:{}: expected 'key = value', got '{}'",
                file,
                number,
                shown(text.substr(0, end))));
        text.remove_prefix(std::min(end + 1, text.size()));
        number += take_block(text, line);
        if (!line.key.empty()) lines.push_back(std::move(line));
    }
    return lines;
}

Result<std::vector<ConfLine>> parse_conf(std::string_view text, std::string_view file) {
    std::vector<std::string> malformed;
    Result<std::vector<ConfLine>> lines = parse_conf(text, file, malformed);
    if (malformed.empty()) return lines;
    return Error{ErrorKind::invalid, malformed.front()};
}

std::vector<std::string> split_key(std::string_view key) {
    std::vector<std::string> words(1);
    for (std::size_t at = 0; at < key.size(); ++at) {
        if (key[at] == '\\' && at + 1 < key.size())
            words.back() += key[++at];
        else if (key[at] == '.')
            words.emplace_back();
        else
            words.back() += key[at];
    }
    return words;
}

}  // namespace lvt::broker
