// TopicTrie: topic patterns, found word by word ("*" = one word, "#" = any number of them), not by a scan of all.
//
// Words are what stands between dots; the empty key has no word at all, "a." has two, the second of them empty (as in RabbitMQ).
#pragma once

#include "broker/core/matching/destination.h"
#include "protocol/base/bytes.h"

#include <cstdint>
#include <memory>
#include <span>
#include <unordered_map>
#include <vector>

namespace lvt::broker {

class TopicTrie {
public:
    TopicTrie();
    ~TopicTrie();

    void insert(ByteView pattern, Destination destination);
    /// Requires that it was inserted; as often as it was.
    void erase(ByteView pattern, Destination destination);
    /// Appends the destinations of every pattern that matches. One may appear more than once.
    /// Returns the number of visits to nodes.
    std::size_t match(ByteView routing_key, std::vector<Destination>& out) const;
    /// Does the same for several keys, but appends the destinations of each pattern only once.
    std::size_t match_any(std::span<const Bytes> keys, std::vector<Destination>& out) const;

    /// Returns the memory of all nodes except the root. Patterns share the nodes of their prefixes.
    std::uint64_t memory_bytes() const { return memory_bytes_; }
    static std::uint64_t node_size(ByteView word);
    /// Frees the results of recent matches.
    void clear_cache();

private:
    struct Node;
    /// Leaves the nodes whose patterns match in `walk_.here`, and returns the number of visits.
    std::size_t walk(ByteView routing_key) const;

    std::unique_ptr<Node> root_;
    std::uint64_t memory_bytes_ = 0;
    /// Reused by match().
    struct Walk {
        std::vector<const Node*> here;
        std::vector<const Node*> before;
        std::uint64_t step = 0;
        std::size_t visits = 0;
    };
    mutable Walk walk_;
};

}  // namespace lvt::broker
