#include "broker/core/queue/ttl_history.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

namespace lvt::broker {

namespace {

/// Beyond this many spans, the oldest messages get the TTL that followed their own.
constexpr std::size_t kSpansMax = 32;

constexpr ByteView kForEver = "null";

/// Removes and returns the text before the next comma or bracket, and skips that separator.
ByteView take_element(ByteView& text) {
    const ByteView element = text.substr(0, text.find_first_of(",]"));
    text.remove_prefix(std::min(element.size() + 1, text.size()));
    return element;
}

MessageTtl number_in(ByteView text) {
    std::uint64_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    return error == std::errc{} && end == text.data() + text.size() ? MessageTtl(value)
                                                                    : std::nullopt;
}

}  // namespace

void TtlHistory::add(std::uint64_t until_ms, MessageTtl ttl) {
    if (spans_.size() == kSpansMax) spans_.erase(spans_.begin());
    spans_.push_back({until_ms, ttl});
}

MessageTtl TtlHistory::at(std::uint64_t published_at_ms, MessageTtl present) const {
    for (const Span& span : spans_)
        if (published_at_ms < span.until_ms) return span.ttl;
    return present;
}

Bytes TtlHistory::text() const {
    Bytes out = "[";
    for (const Span& span : spans_) {
        out += fmt::format("{}{},", out.size() > 1 ? "," : "", span.until_ms);
        out += span.ttl ? std::to_string(*span.ttl) : Bytes(kForEver);
    }
    return out + "]";
}

TtlHistory TtlHistory::parse(ByteView text) {
    TtlHistory out;
    if (!text.starts_with('[')) return out;
    text.remove_prefix(1);
    while (!text.empty()) {
        const MessageTtl until = number_in(take_element(text));
        const ByteView element = take_element(text);
        const MessageTtl ttl = number_in(element);
        if (!until || (!ttl && element != kForEver)) break;
        out.add(*until, ttl);
    }
    return out;
}

}  // namespace lvt::broker
