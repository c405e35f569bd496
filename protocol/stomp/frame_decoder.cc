#include "protocol/stomp/frame_decoder.h"

#include "protocol/base/parse_number.h"
#include "protocol/base/text.h"

#include <fmt/format.h>

#include <algorithm>

namespace lvt::stomp {
namespace {

/// An idle connection keeps no larger buffers than these.
constexpr std::size_t kKeptHeadBytes = 512;
constexpr std::size_t kKeptHeaders = 16;

Problem malformed(Bytes detail) { return {"Malformed frame", std::move(detail), true}; }

Problem too_large(ByteView what, std::uint64_t limit) {
    return {"Frame too large", fmt::format("The limit for {} is {}.\n", what, limit), true};
}

ByteView take_line(ByteView& text) {
    ByteView line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    if (line.ends_with('\r')) line.remove_suffix(1);
    return line;
}

}  // namespace

Checked<FrameDecoder::Step> FrameDecoder::next(ByteView& input, const Rules& rules) {
    return in_body_ ? read_body(input, rules) : read_head(input, rules);
}

void FrameDecoder::release() {
    head_.clear();
    if (head_.capacity() > kKeptHeadBytes) head_.shrink_to_fit();
    Bytes().swap(body_);
    frame_.headers.clear();
    if (frame_.headers.capacity() > kKeptHeaders) frame_.headers.shrink_to_fit();
    frame_.command = frame_.body = {};
}

Checked<FrameDecoder::Step> FrameDecoder::read_head(ByteView& input, const Rules& rules) {
    // Heart-beats and stray NULs may stand between frames.
    if (head_.empty())
        input.remove_prefix(std::min(input.size(), input.find_first_not_of({"\r\n\0", 3})));
    while (!input.empty()) {
        const std::size_t end = input.find('\n');
        const ByteView part = input.substr(0, end == ByteView::npos ? end : end + 1);
        if (head_.size() + part.size() > rules.head_bytes_max)
            return too_large("the bytes of all headers", rules.head_bytes_max);
        if (part.find('\0') != ByteView::npos)
            return malformed("An empty line must follow the headers.\n");
        head_.append(part);
        input.remove_prefix(part.size());
        if (head_.ends_with("\n\n") || head_.ends_with("\n\r\n")) return parse_head(rules);
    }
    return Step::need_more;
}

Checked<FrameDecoder::Step> FrameDecoder::parse_head(const Rules& rules) {
    ByteView rest = head_;
    frame_.command = take_line(rest);
    // The specification exempts CONNECT from escaping, and clients disagree about STOMP.
    const bool is_raw = frame_.command == "CONNECT";
    const bool is_lenient = rules.is_1_0 || frame_.command == "STOMP";
    std::size_t count = 0;
    for (ByteView line = take_line(rest); !line.empty(); line = take_line(rest)) {
        if (++count > kHeadersMax) return too_large("the number of headers", kHeadersMax);
        const std::size_t colon = line.find(':');
        if (colon == ByteView::npos) return malformed("A header needs a colon.\n");
        std::optional<ByteView> name = line.substr(0, colon);
        std::optional<ByteView> value = line.substr(colon + 1);
        if (rules.is_1_0)
            value->remove_prefix(std::min(value->size(), value->find_first_not_of(' ')));
        if (!is_raw) {
            name = unescape(*name, is_lenient);
            value = unescape(*value, is_lenient);
        }
        if (!name || !value) return malformed("A header has an unknown escape.\n");
        if (!frame_.find(*name)) frame_.headers.emplace_back(*name, *value);
    }
    const std::optional<ByteView> length = frame_.find("content-length");
    length_ = length ? parse_number<std::uint64_t>(trimmed(*length)) : std::nullopt;
    if (length && !length_) return malformed("'content-length' is not a number.\n");
    in_body_ = true;
    return Step::head;
}

std::optional<ByteView> FrameDecoder::unescape(ByteView text, bool is_lenient) {
    constexpr ByteView kEscapes = "nrc\\";
    constexpr ByteView kMeanings = "\n\r:\\";
    if (text.find('\\') == ByteView::npos) return text;
    char* const out = head_.data() + (text.data() - head_.data());
    std::size_t size = 0;
    for (std::size_t i = 0; i < text.size(); ++i) {
        char one = text[i];
        if (one == '\\') {
            const std::size_t at = i + 1 < text.size() ? kEscapes.find(text[i + 1]) : Bytes::npos;
            if (at == Bytes::npos && !is_lenient) return std::nullopt;
            if (at != Bytes::npos) {
                one = kMeanings[at];
                ++i;
            }
        }
        out[size++] = one;
    }
    return ByteView(out, size);
}

Checked<FrameDecoder::Step> FrameDecoder::read_body(ByteView& input, const Rules& rules) {
    const ByteView part = input.substr(0, length_ ? *length_ - body_.size() : input.find('\0'));
    if (length_.value_or(body_.size() + part.size()) > rules.body_bytes_max)
        return too_large("the bytes of a body", rules.body_bytes_max);
    input.remove_prefix(part.size());
    if (input.empty() || !body_.empty()) body_.append(part);
    if (input.empty()) return Step::need_more;
    if (input.front() != '\0') return malformed("The body is longer than 'content-length'.\n");
    input.remove_prefix(1);
    frame_.body = body_.empty() ? part : body_;
    in_body_ = false;
    return Step::frame;
}

}  // namespace lvt::stomp
