// Estimates the memory of definitions: their objects, what the allocator adds, and the copies that
// a snapshot of the topology makes. definition_size_test.cc compares each size with a measurement.
//
// A definition has the same size on every node, because any replica may come to lead a queue.
#pragma once

#include "broker/core/api/metadata_command.h"
#include "broker/core/topology/exchange.h"

#include <array>
#include <cstdint>
#include <map>
#include <unordered_set>

namespace lvt::broker {

class Topology;

std::uint64_t queue_size(const PutQueue& queue);
std::uint64_t exchange_size(const PutExchange& exchange);
/// Leaves out the nodes of a topic exchange's trie, which its bindings share.
std::uint64_t binding_size(ByteView source, ExchangeType type, const BindingKey& key);

/// Returns the memory of what the command can change, except for queues, exchanges and bindings,
/// which count themselves. The difference before and after a command is that command's cost.
std::uint64_t size_in_reach(const Topology& topology, const MetadataCommand& command);

/// AddedSize sums the memory that a list of commands would add to a topology. Commands that change
/// nothing add nothing. What a command frees does not pay for another one.
class AddedSize {
public:
    /// `topology` must outlive this object.
    explicit AddedSize(const Topology& topology) : topology_(topology) {}

    void add(const MetadataCommand& command);
    std::uint64_t bytes() const;

private:
    /// This describes what the commands add to one virtual host.
    struct Additions {
        /// This counts queues and exchanges.
        std::uint64_t resources = 0;
        /// These are the sizes of a copy of the largest new policy and operator policy.
        std::array<std::uint64_t, 2> policy_copy_bytes{};
        std::map<Bytes, ExchangeType, std::less<>> exchanges;
    };

    void add_binding(const PutBinding& binding);

    const Topology& topology_;
    std::uint64_t bytes_ = 0;
    std::map<Bytes, Additions, std::less<>> vhosts_;
    /// These are hashes of the prefixes of topic patterns that have been counted.
    std::unordered_set<std::uint64_t> topic_prefixes_;
};

/// Returns the memory that the command would add to the topology.
std::uint64_t added_size(const Topology& topology, const MetadataCommand& command);

}  // namespace lvt::broker
