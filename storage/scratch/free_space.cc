#include "storage/scratch/free_space.h"

#include <iterator>

namespace lvt::storage {

std::uint64_t FreeSpace::take(std::uint64_t size) {
    const auto fitting = by_size_.lower_bound({size, 0});
    if (fitting == by_size_.end()) return std::exchange(end_, end_ + size);
    const std::uint64_t offset = fitting->second;
    if (const std::uint64_t rest = remove_gap(offset) - size; rest > 0)
        add_gap(offset + size, rest);
    return offset;
}

void FreeSpace::release(std::uint64_t offset, std::uint64_t size) {
    if (gaps_.contains(offset + size)) size += remove_gap(offset + size);
    if (const auto next = gaps_.lower_bound(offset); next != gaps_.begin()) {
        const auto [before, before_size] = *std::prev(next);
        if (before + before_size == offset) {
            offset = before;
            size += remove_gap(before);
        }
    }
    if (offset + size == end_)
        end_ = offset;
    else
        add_gap(offset, size);
}

void FreeSpace::add_gap(std::uint64_t offset, std::uint64_t size) {
    gaps_.emplace(offset, size);
    by_size_.emplace(size, offset);
}

std::uint64_t FreeSpace::remove_gap(std::uint64_t offset) {
    const std::uint64_t size = gaps_.extract(offset).mapped();
    by_size_.erase({size, offset});
    return size;
}

}  // namespace lvt::storage
