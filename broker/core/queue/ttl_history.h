// TtlHistory: the times to live that a queue had before its policy changed. What a message may wait is settled when it is published, so
// what waits keeps the time of its day.
#pragma once

#include "protocol/base/bytes.h"
#include "storage/types.h"

#include <cstdint>
#include <optional>
#include <vector>

namespace lvt::broker {

/// In milliseconds; nothing: messages stay for ever.
using MessageTtl = std::optional<std::uint64_t>;

class TtlHistory {
public:
    /// Nothing that waits is older than the present one.
    bool empty() const { return spans_.empty(); }
    /// `ttl` held until then (wall clock, ms).
    void add(std::uint64_t until_ms, MessageTtl ttl);
    void clear() { spans_.clear(); }
    /// What held when a message was published; `present` holds since the last change.
    MessageTtl at(std::uint64_t published_at_ms, MessageTtl present) const;

    /// A list of JSON; parse() reads it back, and of anything else as much as it understands.
    Bytes text() const;
    static TtlHistory parse(ByteView text);

    bool operator==(const TtlHistory&) const = default;

private:
    struct Span {
        std::uint64_t until_ms = 0;
        MessageTtl ttl;
        bool operator==(const Span&) const = default;
    };
    std::vector<Span> spans_;  // ascending
};

}  // namespace lvt::broker
