#include "broker/config/syntax/erlang_parser.h"

#include "protocol/base/parse_number.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstdint>

namespace lvt::broker {
namespace {

using Kind = ErlangTerm::Kind;

constexpr int kBaseMax = 36;
constexpr int kOctal = 8;
constexpr int kHexadecimal = 16;
constexpr std::uint32_t kBinaryByteMax = 255;
constexpr std::uint32_t kCodePointMax = 0x10ffff;
/// These are the characters that may follow a backslash, and their meanings.
constexpr std::string_view kEscapeNames = "bdefnrstv";
constexpr std::string_view kEscapeMeanings = "\b\x7f\x1b\f\n\r \t\v";

bool is_digit(char c) { return c >= '0' && c <= '9'; }
bool is_lower(char c) { return c >= 'a' && c <= 'z'; }
bool is_word(char c) {
    return is_lower(c) || is_digit(c) || (c >= 'A' && c <= 'Z') || c == '_' || c == '@';
}

void append_utf8(std::string& out, std::uint32_t code) {
    const auto put = [&out](std::uint32_t byte) { out += static_cast<char>(byte); };
    const auto more = [&put, code](unsigned shift) { put(0x80 | ((code >> shift) & 0x3f)); };
    if (code < 0x80) {
        put(code);
    } else if (code < 0x800) {
        put(0xc0 | (code >> 6));
        more(0);
    } else if (code < 0x10000) {
        put(0xe0 | (code >> 12));
        more(6);
        more(0);
    } else {
        put(0xf0 | (code >> 18));
        more(12);
        more(6);
        more(0);
    }
}

class Parser {
public:
    explicit Parser(std::string_view text) : text_(text) {
        if (text_.starts_with("\xef\xbb\xbf")) at_ = 3;
    }

    Result<ErlangTerm> parse_all() {
        ErlangTerm term;
        if (read(term, 0)) {
            skip_blanks();
            if (next() == '.') ++at_;
            skip_blanks();
            if (at_ < text_.size()) fail("nothing after the term");
        }
        if (expected_.empty()) return term;
        return Error{ErrorKind::invalid, fmt::format("{}: expected {}", line_, expected_)};
    }

private:
    /// Returns '\0' at the end. The text itself may contain '\0', but no term starts with it.
    char next(std::size_t ahead = 0) const {
        return at_ + ahead < text_.size() ? text_[at_ + ahead] : '\0';
    }

    bool fail(std::string_view expected) {
        if (expected_.empty()) expected_ = expected;
        return false;
    }

    void skip_blanks() {
        while (at_ < text_.size()) {
            const char c = text_[at_];
            if (c == '%') {
                at_ = std::min(text_.find('\n', at_), text_.size());
                continue;
            }
            if (static_cast<unsigned char>(c) > ' ') return;
            if (c == '\n') ++line_;
            ++at_;
        }
    }

    bool take(std::string_view sign) {
        if (!text_.substr(at_).starts_with(sign)) return false;
        at_ += sign.size();
        return true;
    }

    bool read(ErlangTerm& out, unsigned depth) {
        skip_blanks();
        out.line = line_;
        if (depth > kErlangDepthMax) return fail("fewer levels of lists and tuples");
        if (take("<<")) return read_binary(out);
        if (take("#{")) return read_items(out, Kind::list, '}', depth);
        if (take("[")) return read_items(out, Kind::list, ']', depth);
        if (take("{")) return read_items(out, Kind::tuple, '}', depth);
        if (next() == '"') return read_texts(out);
        if (next() == '\'') {
            out.kind = Kind::atom;
            return read_quoted(out.text);
        }
        if (next() == '$') return read_character(out);
        if (is_digit(next()) || ((next() == '-' || next() == '+') && is_digit(next(1))))
            return read_number(out);
        if (!is_lower(next())) return fail("a term");
        while (is_word(next())) out.text += text_[at_++];
        return true;
    }

    /// Reads the elements of a list, tuple or map. A map's pairs become tuples.
    bool read_items(ErlangTerm& out, Kind kind, char end, unsigned depth) {
        out.kind = kind;
        const bool is_map = kind == Kind::list && end == '}';
        skip_blanks();
        if (next() == end) return ++at_, true;
        for (;;) {
            ErlangTerm item;
            if (!read(item, depth + 1)) return false;
            skip_blanks();
            if (is_map) {
                ErlangTerm pair{.kind = Kind::tuple, .line = item.line};
                pair.items.push_back(std::move(item));
                if (!take("=>") && !take(":=")) return fail("'=>'");
                if (!read(pair.items.emplace_back(), depth + 1)) return false;
                skip_blanks();
                item = std::move(pair);
            }
            out.items.push_back(std::move(item));
            if (next() == end) return ++at_, true;
            if (!take(","))
                return fail(
                    end == ']'            ? "',' or ']'"
                    : kind == Kind::tuple ? "',' or '}'"
                                          : "',' or '}' of a map");
        }
    }

    /// Reads a binary such as <<"text", "more"/utf8, 10>>. The "<<" is already consumed.
    bool read_binary(ErlangTerm& out) {
        out.kind = Kind::text;
        skip_blanks();
        if (take(">>")) return true;
        for (;;) {
            skip_blanks();
            ErlangTerm part;
            if (next() == '"') {
                if (!read_texts(part)) return false;
                out.text += part.text;
            } else if (is_digit(next())) {
                std::uint32_t byte = 0;
                if (!read_number(part)) return false;
                const char* const end = part.text.data() + part.text.size();
                const auto parsed = std::from_chars(part.text.data(), end, byte);
                if (parsed.ec != std::errc() || parsed.ptr != end || byte > kBinaryByteMax)
                    return fail("a byte of a binary");
                out.text += static_cast<char>(byte);
            } else {
                return fail("a string or a byte of a binary");
            }
            skip_blanks();
            if (take("/") && !take("utf8") && !take("binary")) return fail("'utf8'");
            skip_blanks();
            if (take(">>")) return true;
            if (!take(",")) return fail("',' or '>>'");
        }
    }

    /// Reads adjacent strings and joins them.
    bool read_texts(ErlangTerm& out) {
        out.kind = Kind::text;
        while (next() == '"') {
            if (!read_quoted(out.text)) return false;
            skip_blanks();
        }
        return true;
    }

    /// Reads from the quote at the current position to the matching one.
    bool read_quoted(std::string& out) {
        const char quote = text_[at_++];
        while (at_ < text_.size() && text_[at_] != quote) {
            if (text_[at_] == '\n') ++line_;
            if (text_[at_] != '\\') {
                out += text_[at_++];
                continue;
            }
            ++at_;
            if (!read_escape(out)) return false;
        }
        if (at_ == text_.size())
            return fail(quote == '"' ? "'\"' at the end of a string" : "a second \"'\"");
        ++at_;
        return true;
    }

    /// Reads an escape sequence whose backslash is already consumed.
    bool read_escape(std::string& out) {
        if (at_ == text_.size()) return fail("something after '\\'");
        const char c = text_[at_];
        if (c >= '0' && c < '8') {
            std::size_t length = 1;
            while (length < 3 && next(length) >= '0' && next(length) < '8') ++length;
            return read_code(out, length, kOctal);
        }
        ++at_;
        if (c == 'x' && take("{")) {
            const std::size_t end = std::min(text_.find('}', at_), text_.size());
            return read_code(out, end - at_, kHexadecimal) && (take("}") || fail("'}'"));
        }
        if (c == 'x') return read_code(out, 2, kHexadecimal);
        if (c == '\n') ++line_;
        const std::size_t name = kEscapeNames.find(c);
        out += name < kEscapeMeanings.size() ? kEscapeMeanings[name] : c;
        return true;
    }

    bool read_code(std::string& out, std::size_t length, int base) {
        const std::string_view digits = text_.substr(at_, length);
        std::uint32_t code = 0;
        const char* const end = digits.data() + digits.size();
        const auto parsed = std::from_chars(digits.data(), end, code, base);
        if (parsed.ec != std::errc() || parsed.ptr != end || code > kCodePointMax)
            return fail("the number of a character");
        append_utf8(out, code);
        at_ += digits.size();
        return true;
    }

    /// Reads a character literal such as $a, whose value is the character's code.
    bool read_character(ErlangTerm& out) {
        ++at_;
        std::string character;
        if (take("\\")) {
            if (!read_escape(character)) return false;
        } else if (at_ < text_.size()) {
            character = text_[at_++];
        }
        if (character.size() != 1) return fail("a character after '$'");
        out.kind = Kind::number;
        out.text = std::to_string(static_cast<unsigned char>(character.front()));
        return true;
    }

    /// Reads decimal digits, and skips the '_' between them.
    std::string digits() {
        std::string out;
        while (is_digit(next()) || (next() == '_' && is_digit(next(1)))) {
            if (next() != '_') out += next();
            ++at_;
        }
        return out;
    }

    bool read_number(ErlangTerm& out) {
        out.kind = Kind::number;
        if (take("-"))
            out.text = "-";
        else
            take("+");
        const std::string whole = digits();
        if (next() == '#') return read_based(out, whole);
        // In "1." the period ends the term, and does not start a fraction.
        if (next() != '.' || !is_digit(next(1))) {
            // Leading zeros are dropped, as RabbitMQ does.
            const std::size_t first = std::min(whole.find_first_not_of('0'), whole.size() - 1);
            out.text += whole.substr(first);
            return true;
        }
        ++at_;
        std::string number = out.text + whole + "." + digits();
        if (next() != 'e' && next() != 'E') return out.text = std::move(number), true;
        ++at_;
        number += 'e';
        if (next() == '-' || next() == '+') number += text_[at_++];
        if (!is_digit(next())) return fail("an exponent");
        const std::optional<double> value = parse_number<double>(number + digits());
        if (!value) return fail("a smaller exponent");
        out.text = fmt::format("{}", *value);
        return true;
    }

    /// Reads the rest of an integer with a base, such as 16#ff.
    bool read_based(ErlangTerm& out, const std::string& base_text) {
        ++at_;
        int base = 0;
        std::from_chars(base_text.data(), base_text.data() + base_text.size(), base);
        std::string number;
        while (is_word(next()) && next() != '@') {
            if (next() != '_') number += next();
            ++at_;
        }
        std::int64_t value = 0;
        const char* const end = number.data() + number.size();
        if (base < 2 || base > kBaseMax) return fail("a base from 2 to 36");
        const auto parsed = std::from_chars(number.data(), end, value, base);
        if (parsed.ec != std::errc() || parsed.ptr != end) return fail("an integer");
        out.text += std::to_string(value);
        return true;
    }

    const std::string_view text_;
    std::size_t at_ = 0;
    unsigned line_ = 1;
    std::string expected_;
};

bool is_in_call_name(unsigned char c) { return std::isalnum(c) != 0 || c == '_' || c == ':'; }

/// Rewrites each call `m:f(A, B)` as the tuple `{'m:f', [A, B]}`, which the term parser can read.
std::string calls_as_tuples(std::string_view text) {
    std::string out;
    char quote = '\0';
    for (std::size_t i = 0; i < text.size(); ++i) {
        const char c = text[i];
        if (quote != '\0') {
            out += c;
            if (c == '\\' && i + 1 < text.size()) out += text[++i];
            if (c == quote) quote = '\0';
        } else if (c == '(') {
            const auto start = std::find_if_not(out.rbegin(), out.rend(), is_in_call_name);
            out.insert(static_cast<std::size_t>(out.rend() - start), "{'");
            out += "',[";
        } else if (c == ')') {
            out += "]}";
        } else {
            out += c;
            if (c == '"' || c == '\'') quote = c;
        }
    }
    return out;
}

}  // namespace

Result<ErlangTerm> parse_erlang_term(std::string_view text) { return Parser{text}.parse_all(); }

Result<ErlangTerm> parse_erlang_calls(std::string_view text) {
    return parse_erlang_term(calls_as_tuples(text));
}

}  // namespace lvt::broker
