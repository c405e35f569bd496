// UnauthenticatedLinks: limits the connections to a port that have not authenticated yet. A new one
// is always accepted. If there are too many, the source with the most loses one, so that other
// clients cannot lock a peer out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace lvt::broker {

class UnauthenticatedLinks {
public:
    explicit UnauthenticatedLinks(std::size_t count_max) : count_max_(count_max) {}

    /// `link` must be larger than all earlier ones.
    void add(std::uint64_t link, const std::string& address);
    /// Forgets a link that has authenticated or closed.
    void remove(std::uint64_t link) { sources_.erase(link); }

    /// Returns the link to close, which is the oldest of the source with the most. Returns nothing
    /// if the limit is not exceeded.
    [[nodiscard]] std::optional<std::uint64_t> link_to_evict() const;

private:
    const std::size_t count_max_;
    /// The source of each link.
    std::map<std::uint64_t, std::string> sources_;
};

}  // namespace lvt::broker
