// Destination: where a binding leads, a queue or an exchange.
#pragma once

#include "protocol/base/bytes.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <unordered_map>
#include <vector>

namespace lvt::broker {

class Exchange;
struct QueueEntry;

struct Destination {
    QueueEntry* queue = nullptr;
    Exchange* exchange = nullptr;

    bool operator==(const Destination&) const = default;
};

/// A binding's identity: RabbitMQ tells bindings apart by all four.
struct BindingKey {
    bool to_queue = true;
    Bytes destination;
    Bytes routing_key;
    Bytes arguments;  // wire form

    auto operator<=>(const BindingKey&) const = default;
};

using Binding = std::pair<const BindingKey, Destination>;

struct DestinationHash {
    std::size_t operator()(const Destination& destination) const {
        return std::hash<const void*>{}(destination.queue) ^
               std::hash<const void*>{}(destination.exchange);
    }
};

/// Destinations with how many bindings lead to each: the same two may be bound more than once (with other arguments).
class DestinationSet {
public:
    void insert(Destination destination);
    /// Requires that it was inserted.
    void erase(Destination destination);
    bool empty() const { return entries_.empty(); }
    void append_to(std::vector<Destination>& out) const {
        for (const Entry& entry : entries_) out.push_back(entry.destination);
    }

private:
    struct Entry {
        Destination destination;
        std::uint32_t count = 0;
    };
    /// Its place in entries_; their number where it is not there.
    std::size_t find(Destination destination) const;

    std::vector<Entry> entries_;
    /// Places by destination, where there are many.
    using Places = std::unordered_map<Destination, std::size_t, DestinationHash>;
    std::unique_ptr<Places> places_;
};

}  // namespace lvt::broker
