// TtlHistory: the message TTLs that a queue had before its policy changed. A message keeps the TTL
// that applied when it was published.
#pragma once

#include "protocol/base/bytes.h"
#include "storage/types.h"

#include <cstdint>
#include <optional>
#include <vector>

namespace lvt::broker {

/// A TTL is in milliseconds, and is empty if messages never expire.
using MessageTtl = std::optional<std::uint64_t>;

class TtlHistory {
public:
    /// Returns true if the current TTL applies to all messages.
    bool empty() const { return spans_.empty(); }
    /// Records that `ttl` applied until `until_ms` on the wall clock.
    void add(std::uint64_t until_ms, MessageTtl ttl);
    void clear() { spans_.clear(); }
    /// Returns the TTL that applied at a publish. `present` has applied since the last change.
    MessageTtl at(std::uint64_t published_at_ms, MessageTtl present) const;

    /// Returns a JSON array that parse() reads back. parse() stops at the first invalid element.
    Bytes text() const;
    static TtlHistory parse(ByteView text);

    bool operator==(const TtlHistory&) const = default;

private:
    struct Span {
        std::uint64_t until_ms = 0;
        MessageTtl ttl;
        bool operator==(const Span&) const = default;
    };
    std::vector<Span> spans_;  // The spans ascend by time.
};

}  // namespace lvt::broker
