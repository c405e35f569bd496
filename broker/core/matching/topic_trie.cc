#include "broker/core/matching/topic_trie.h"

#include "protocol/base/assert.h"
#include "protocol/base/heap_size.h"
#include "protocol/base/string_hash.h"

#include <boost/container/flat_map.hpp>
#include <boost/container/static_vector.hpp>

#include <algorithm>
#include <functional>
#include <optional>
#include <span>
#include <unordered_set>

namespace lvt::broker {

std::size_t DestinationSet::find(Destination destination) const {
    if (places_) {
        const auto found = places_->find(destination);
        return found == places_->end() ? entries_.size() : found->second;
    }
    const auto found = std::find_if(entries_.begin(), entries_.end(), [&](const Entry& entry) {
        return entry.destination == destination;
    });
    return static_cast<std::size_t>(found - entries_.begin());
}

void DestinationSet::insert(Destination destination) {
    constexpr std::size_t kMany = 32;
    const std::size_t place = find(destination);
    if (place < entries_.size()) {
        ++entries_[place].count;
        return;
    }
    entries_.push_back({destination, 1});
    if (places_) {
        places_->emplace(destination, place);
    } else if (entries_.size() > kMany) {
        places_ = std::make_unique<Places>();
        for (std::size_t i = 0; i < entries_.size(); ++i)
            places_->emplace(entries_[i].destination, i);
    }
}

void DestinationSet::erase(Destination destination) {
    const std::size_t place = find(destination);
    ASSERT(place < entries_.size());
    if (--entries_[place].count > 0) return;
    if (places_) {
        places_->erase(destination);
        if (place + 1 < entries_.size()) (*places_)[entries_.back().destination] = place;
        entries_[place] = entries_.back();
        entries_.pop_back();
    } else {
        entries_.erase(entries_.begin() + static_cast<std::ptrdiff_t>(place));
    }
}

namespace {

/// Takes the next word off; nothing where `rest` is at its end.
std::optional<ByteView> next_word(std::optional<ByteView>& rest) {
    if (!rest) return std::nullopt;
    const std::size_t dot = rest->find('.');
    const ByteView word = rest->substr(0, dot);
    if (dot == ByteView::npos)
        rest.reset();
    else
        rest->remove_prefix(dot + 1);
    return word;
}

std::optional<ByteView> all_words(ByteView key) {
    if (key.empty()) return std::nullopt;
    return key;
}

/// This is a set of positions in a KeyPart. Bit 0 is its start, and bit i is the end of word i.
using WordPositions = std::uint64_t;

/// A walk matches all words of such a part at once, so that it visits each node only once for them.
struct KeyPart {
    static constexpr std::size_t kWordsMax = 63;

    /// Takes as many words from `rest` as fit.
    explicit KeyPart(std::optional<ByteView>& rest) {
        for (std::size_t count = 0; count < kWordsMax; ++count, end <<= 1) {
            const auto word = next_word(rest);
            if (!word) break;
            starts[*word] |= end;
        }
    }

    /// These are the positions at which each word starts.
    boost::container::flat_map<
        ByteView, WordPositions, std::less<>,
        boost::container::static_vector<std::pair<ByteView, WordPositions>, kWordsMax>>
        starts;
    WordPositions end = 1;
};

/// What keys have led to lately: of a few hundred hot keys none is taken apart again. One place a key; who comes later takes it over.
class KnownKeys {
public:
    /// Null where the key is not known; then `remember` it.
    const std::vector<Destination>* find(ByteView key) {
        if (entries_.empty()) entries_.resize(kPlacesMin);
        Entry& entry = place_of(key);
        if (entry.known && entry.key == key) return &entry.found;
        if (++misses_ > 2 * entries_.size() && entries_.size() < kPlacesMax) {
            const std::size_t more = 4 * entries_.size();
            entries_.clear();
            entries_.resize(more);
            misses_ = 0;
        }
        return nullptr;
    }
    void remember(ByteView key, std::span<const Destination> found) {
        if (key.size() > kKeyBytesMax || found.size() > kFoundMax) return;
        Entry& entry = place_of(key);
        entry.known = true;
        entry.key = key;
        entry.found.assign(found.begin(), found.end());
    }

private:
    static constexpr std::size_t kPlacesMin = 16;
    static constexpr std::size_t kPlacesMax = 4096;
    static constexpr std::size_t kKeyBytesMax = 64;
    static constexpr std::size_t kFoundMax = 16;
    struct Entry {
        bool known = false;
        Bytes key;
        std::vector<Destination> found;
    };

    Entry& place_of(ByteView key) {
        return entries_[std::hash<ByteView>{}(key) & (entries_.size() - 1)];
    }

    std::vector<Entry> entries_;
    std::size_t misses_ = 0;
};

}  // namespace

struct TopicTrie::Node {
    std::unordered_map<Bytes, std::unique_ptr<Node>, StringHash, std::equal_to<>> words;
    std::unique_ptr<Node> star;
    std::unique_ptr<Node> hash;
    DestinationSet destinations;
    bool is_hash = false;
    /// The node's pattern matched the key up to the end of the part in which it was `reached`.
    mutable bool has_matched = false;
    /// This is the last step of a walk that has visited the node. Each KeyPart is one step.
    mutable std::uint64_t reached = 0;
    /// The root's: null where there is none, as after each change.
    std::unique_ptr<KnownKeys> known;

    bool empty() const { return words.empty() && !star && !hash && destinations.empty(); }

    std::unique_ptr<Node>& child(ByteView word) {
        if (word == "*") return star;
        if (word == "#") return hash;
        return words[Bytes(word)];
    }
    void insert(std::optional<ByteView> rest, Destination destination, std::uint64_t& bytes) {
        const auto word = next_word(rest);
        if (!word) return destinations.insert(destination);
        auto& next = child(*word);
        if (!next) {
            next = std::make_unique<Node>();
            bytes += node_size(*word);
        }
        next->is_hash = *word == "#";
        next->insert(rest, destination, bytes);
    }
    void erase(std::optional<ByteView> rest, Destination destination, std::uint64_t& bytes) {
        const auto word = next_word(rest);
        if (!word) return destinations.erase(destination);
        auto& next = child(*word);
        ASSERT(next);
        next->erase(rest, destination, bytes);
        if (!next->empty()) return;
        next.reset();
        bytes -= node_size(*word);
        if (*word != "*" && *word != "#") words.erase(words.find(*word));
    }
    /// Visits this node, whose pattern matches the key up to each position in `at`, and all nodes
    /// below it that the rest of the part leads to.
    void visit(const KeyPart& part, WordPositions at, Walk& walk) const {
        if (at == 0) return;
        ++walk.visits;
        if (has_matched && reached + 1 == walk.step) at |= 1;
        // A hash matches up to every position from its first one on.
        if (is_hash) at |= (0 - at) & (part.end | (part.end - 1));
        reached = walk.step;
        has_matched = (at & part.end) != 0;
        if (has_matched) walk.here.push_back(this);
        if (hash) hash->visit(part, at, walk);
        if (star) star->visit(part, (at & ~part.end) << 1, walk);
        if (words.size() < part.starts.size()) {
            for (const auto& [word, next] : words) {
                if (const auto found = part.starts.find(word); found != part.starts.end())
                    next->visit(part, (at & found->second) << 1, walk);
            }
            return;
        }
        for (const auto& [word, starts] : part.starts) {
            if ((at & starts) == 0) continue;
            if (const auto found = words.find(word); found != words.end())
                found->second->visit(part, (at & starts) << 1, walk);
        }
    }
};

TopicTrie::TopicTrie() : root_(std::make_unique<Node>()) {}
TopicTrie::~TopicTrie() = default;

std::uint64_t TopicTrie::node_size(ByteView word) {
    // A node has an entry in its parent's hash table, and may need that table's first buckets.
    constexpr std::uint64_t kIndexBytes = 192;
    return sizeof(Node) + kIndexBytes + heap_size(word);
}

void TopicTrie::clear_cache() { root_->known.reset(); }

void TopicTrie::insert(ByteView pattern, Destination destination) {
    root_->known.reset();
    root_->insert(all_words(pattern), destination, memory_bytes_);
}

void TopicTrie::erase(ByteView pattern, Destination destination) {
    root_->known.reset();
    root_->erase(all_words(pattern), destination, memory_bytes_);
}

std::size_t TopicTrie::walk(ByteView routing_key) const {
    walk_.here.assign(1, root_.get());
    walk_.visits = 0;
    // The skipped step keeps the last key's matches from counting for this one.
    ++walk_.step;
    std::optional<ByteView> rest = all_words(routing_key);
    do {
        const KeyPart part(rest);
        walk_.before.swap(walk_.here);
        walk_.here.clear();
        ++walk_.step;
        // Ancestors come first in this list, so a node that they have not reached gets no other visit.
        for (const Node* const node : walk_.before)
            if (node->reached != walk_.step) node->visit(part, 1, walk_);
    } while (rest);
    return walk_.visits;
}

std::size_t TopicTrie::match(ByteView routing_key, std::vector<Destination>& out) const {
    if (!root_->known) root_->known = std::make_unique<KnownKeys>();
    if (const auto* const found = root_->known->find(routing_key)) {
        out.insert(out.end(), found->begin(), found->end());
        return 0;
    }
    const std::size_t before = out.size();
    const std::size_t visits = walk(routing_key);
    for (const Node* const node : walk_.here) node->destinations.append_to(out);
    root_->known->remember(routing_key, std::span(out).subspan(before));
    return visits;
}

std::size_t TopicTrie::match_any(std::span<const Bytes> keys, std::vector<Destination>& out) const {
    std::unordered_set<const Node*> appended;
    std::size_t visits = 0;
    for (const Bytes& key : keys) {
        visits += walk(key);
        for (const Node* const node : walk_.here)
            if (appended.insert(node).second) node->destinations.append_to(out);
    }
    return visits;
}

}  // namespace lvt::broker
