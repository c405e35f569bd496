// Draft: bytes for the store that are encoded on the thread that writes them, so that no other
// thread waits for large ones.
#pragma once

#include "storage/spread.h"
#include "storage/types.h"

#include <cstddef>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

namespace lvt::storage {

class Draft {
public:
    /// A message's place in a queue takes at most this much more in the tables than in the journal.
    static constexpr std::uint64_t kPlaceBytes = 48;

    /// These wrap bytes that are encoded already.
    Draft(Bytes bytes)
        : size_(bytes.size()), bytes_(std::move(bytes)) {}  // NOLINT(google-explicit-constructor)
    explicit Draft(Spread bytes) : size_(bytes.size()), bytes_(std::move(bytes)) {}
    /// `make` is called at most once, on any thread.
    Draft(std::size_t size, std::function<Spread()> make) : size_(size), make_(std::move(make)) {}

    std::size_t size() const { return size_; }
    /// Returns at most how much the commit takes in the journal, and later in the tables.
    std::uint64_t disk_bytes() const { return size_ + (places + 1) * kPlaceBytes; }
    /// Returns the bytes. It may be called only once.
    Spread take() && { return make_ ? make_() : std::move(bytes_); }

    /// If this is set, all messages and pieces of the commit belong to these runs.
    std::optional<std::vector<TargetRun>> only_for;
    /// The messages of `only_for` will probably be settled before the commit is read.
    bool is_short_lived = true;
    /// The commit's messages have this many places in queues.
    std::uint64_t places = 0;

private:
    std::size_t size_;
    Spread bytes_;
    std::function<Spread()> make_;
};

}  // namespace lvt::storage
