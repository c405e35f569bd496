// Strangers: the connections to a port that have not proved yet who they are. There is always room for one more: where they are too many, one of the
// source that has most of them goes, so that a peer finds a place whoever else is there.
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

    /// `link`: larger than those before.
    void add(std::uint64_t link, const std::string& address);
    /// It is known, or gone.
    void remove(std::uint64_t link) { sources_.erase(link); }

    /// Who is to be closed: the oldest of the source with the most. Nothing: they are not too many.
    [[nodiscard]] std::optional<std::uint64_t> one_too_many() const;

private:
    const std::size_t count_max_;
    /// By link.
    std::map<std::uint64_t, std::string> sources_;
};

}  // namespace lvt::broker
