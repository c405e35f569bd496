// HeaderIndex finds the bindings of a headers exchange that a message may match, so that a publish
// is not compared with all of them.
#pragma once

#include "broker/core/matching/destination.h"
#include "protocol/amqp/table.h"

#include <set>
#include <unordered_map>
#include <vector>

namespace lvt::broker {

class HeaderIndex {
public:
    /// Returns the memory that the index needs for a binding with these arguments.
    static std::uint64_t size_of(amqp::TableView arguments);

    /// The binding must keep its address until it is erased.
    void insert(const Binding& binding);
    void erase(const Binding& binding);
    /// Appends the destinations of the matching bindings, in the order of their names. `headers` is
    /// a valid table. Returns the work for TurnWork::add_route(): the headers, and the bindings
    /// that it has compared with their conditions.
    std::size_t match(
        ByteView headers, bool integers_match_floats, std::vector<Destination>& out) const;
    /// Returns the work of one pass over a table, in the same unit.
    static std::size_t work_of(ByteView table);

private:
    /// Ignores the arguments, which may be long.
    struct ByKey {
        bool operator()(const Binding* a, const Binding* b) const;
    };

    /// The key is the hash of a condition. A binding with `x-match` "any" is filed under each of
    /// its conditions. One with "all" is filed under the one that was rarest when it was added.
    std::unordered_map<std::uint64_t, std::set<const Binding*, ByKey>> bindings_;
};

}  // namespace lvt::broker
