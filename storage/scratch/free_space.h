// FreeSpace chooses the places of pages in the scratch file. It reuses the gaps that dropped pages
// leave, so the size of the file depends on what it holds, and not on what has passed through it.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>

namespace lvt::storage {

class FreeSpace {
public:
    /// Returns the offset of a range of this size, in the smallest gap that fits or at the end.
    std::uint64_t take(std::uint64_t size);
    /// The range must be one that take() has returned.
    void release(std::uint64_t offset, std::uint64_t size);
    /// Returns the end of the last range that is taken.
    std::uint64_t end() const { return end_; }

private:
    void add_gap(std::uint64_t offset, std::uint64_t size);
    /// Returns the size of the gap.
    std::uint64_t remove_gap(std::uint64_t offset);

    /// This maps the offset of each gap to its size. No gap touches another one or the end.
    std::map<std::uint64_t, std::uint64_t> gaps_;
    /// This has the size and the offset of each gap.
    std::set<std::pair<std::uint64_t, std::uint64_t>> by_size_;
    std::uint64_t end_ = 0;
};

}  // namespace lvt::storage
